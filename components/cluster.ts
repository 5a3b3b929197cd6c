import * as pulumi from "@pulumi/pulumi";
import { SERVER_SCRIPTS_DIR } from "../core/base/file.ts";
import type { Secrets } from "../core/config/spec.ts";
import type { Change } from "../core/diff/change.ts";
import { removesOldKeys } from "../core/diff/logins.ts";
import type { Plan, PlannedServer } from "../core/plan/plan.ts";
import type { NodeFiles } from "../core/push/readNodeFiles.ts";
import { compactBundle, extractSharedFileContents } from "../core/push/render/bundle.ts";
import { createScriptManifest } from "../core/push/render/scripts.ts";
import { renderServerSecrets } from "../core/push/render/secrets.ts";
import { renderServerFiles } from "../core/push/render/serverFiles.ts";
import { DerivedSecrets } from "../core/secrets/derive.ts";
import { CLUSTER_TYPE, PROTECTION_TYPE } from "../core/state/resources.ts";
import { type RolloutRecord, mapConfigTextsInRolloutRecord } from "../core/state/rolloutRecord.ts";
import { toRecordedReleases, type RecordedReleases, type Releases } from "../core/tiers/app/release.ts";
import { AppServer, checkElectionPorts, type RestartGuard } from "./appServer.ts";
import type { ClusterContext, PrerequisiteResources, ServerOrder } from "./context.ts";
import { decommissionDepartingServers, type ConnectToDeployedServer } from "./decommission.ts";
import { GroupIsolation } from "./groupIsolation.ts";
import { DataServer, type PlannedDataServer } from "./internalServers.ts";
import { LoadBalancer } from "./loadBalancer.ts";
import { removeOldSshKeys } from "./login.ts";
import { DedicatedMachines } from "./machines/dedicated.ts";
import { ExistingMachines } from "./machines/existing.ts";
import type { MachineSource } from "./machines/machine.ts";
import { OpenStackMachines } from "./machines/openstack.ts";
import { OwnedMachines } from "./machines/owned.ts";
import type { FrontNetwork } from "./openstack/frontNetwork.ts";
import type { PartialOrder } from "./partialOrder.ts";
import { acceptOldAndNewPasswords, lockFormerAccounts, revokeOldPasswords } from "./passwords.ts";
import { declareInRolloutOrder } from "./rolloutOrder.ts";
import { NodeScripts } from "./scripts.ts";
import { waitForOldConnections, pushTransitionalConfigs } from "./transitions.ts";
import { declareHosts } from "./host.ts";
import { CompactMachines } from "./machines/compact.ts";

export interface ClusterArgs {
  plan: Plan;
  /** The network to use instead of the provider's. Required with `external.routed`. */
  front?: FrontNetwork;
  /** The stack file's secrets, in plain text. Each is marked as a Pulumi secret before a resource receives it. */
  secrets: Secrets;
  nodeFiles: NodeFiles;
  change: Change;
  /** The record of this run's planned steps, saved in the state before any server changes; see core/diff/rollout.ts. */
  begun: RolloutRecord;
  /** The SSH public key derived from the stack's original `rootSecret`. Absent while that secret is still in use. */
  publicKey?: string | undefined;
  /** The author of the last change to each server's files, by server id; see core/diff/author.ts. */
  signatures?: Readonly<Record<string, string>>;
  /** The application releases that the stack file specifies, by group. */
  releases?: Releases;
  restartGuard?: RestartGuard | undefined;
  /** Whether this is a `pulumi up --target`. */
  inPart?: boolean;
  partialOrder?: PartialOrder | undefined;
  /** Whether the next run must treat this one as interrupted, even if it succeeds. */
  staysUnfinished?: boolean;
  /** The releases to record, if the run leaves some groups alone. */
  recordedReleases?: RecordedReleases | undefined;
  /** Whether `pulumi destroy` may delete the cluster. */
  mayDestroy: boolean;
  /** Blocks `pulumi destroy` regardless of `mayDestroy`. */
  isProtected?: boolean;
}

/** A whole cluster. Rolls out any hosts and the load balancers one at a time, then databases, stores and application servers. */
export class Cluster extends pulumi.ComponentResource {
  /** The private SSH key with which this program logs in to every server. */
  readonly clientKey: pulumi.Output<string>;
  /** Public host keys in known_hosts(5) format, one line per server. */
  readonly knownHosts: pulumi.Output<string[]>;
  /** Is registered once all servers are configured. */
  readonly done: pulumi.Resource;

  constructor(name: string, args: ClusterArgs, opts?: pulumi.ComponentResourceOptions) {
    const { plan, nodeFiles, partialOrder, releases = {}, recordedReleases = toRecordedReleases(releases) } = args;
    // The Pulumi state holds the text of the server scripts only in these inputs, and only a hash per server. A preview
    // therefore shows each changed line once, and `ha-cluster verify` can read the expected scripts.
    const inputs = {
      ...createScriptManifest(nodeFiles, SERVER_SCRIPTS_DIR),
      ...(Object.keys(recordedReleases).length > 0 && { releases: recordedReleases }),
    };
    const isolation = args.change.isolatesAppGroups && !args.inPart ? new GroupIsolation(name) : undefined;
    const transformations = [isolation?.addHooks, partialOrder?.followState].filter((each) => each !== undefined);
    super(CLUSTER_TYPE, name, inputs, pulumi.mergeOptions(opts, { transformations }));
    const scripts = NodeScripts.of(nodeFiles, plan);
    const parent = { parent: this };
    const secrets = DerivedSecrets.of(args.secrets, plan);
    const source = this.createMachineSource(name, args, secrets);
    const machines =
      plan.hosts && source instanceof OwnedMachines
        ? new CompactMachines({ ...args, secrets, source, run: args.begun.number, loginScript: nodeFiles.login })
        : source;
    const { change, signatures = {} } = args;
    const { isBootstrapped } = change;
    const context: ClusterContext = {
      plan,
      secrets,
      nodeFiles,
      scripts,
      machines,
      change,
      floatingIps: args.front?.floatingIps,
      signatures,
      isBootstrapped,
      releases,
      content: (node) => ({
        files: renderServerFiles(plan, node, nodeFiles.samples),
        secrets: renderServerSecrets(plan, node, args.secrets, secrets),
      }),
    };

    const prepared = machines instanceof OwnedMachines ? this.prepareExistingServers(context, machines) : [];
    const place = <Server extends { done: pulumi.Resource }>(
      { id }: PlannedServer,
      order: ServerOrder,
      declare: (order: ServerOrder) => Server,
    ): Server => (partialOrder ? partialOrder.declareServer(id, order, declare) : declare(order));
    const hosts = machines instanceof CompactMachines ? declareHosts(context, machines, prepared, place, this) : [];
    const ready = [...prepared, ...hosts.flatMap((host) => host.ready)];
    const declareData = (node: PlannedDataServer, jump: LoadBalancer, planned: ServerOrder): DataServer =>
      place(node, planned, (order) => new DataServer(node.id, { context, node, jump, ...order }, parent));
    const { balancers, databases, stores, apps } = declareInRolloutOrder(plan, args.change, ready, {
      declareConnectionDrainWait: (dependencies, loadBalancer: LoadBalancer | undefined) =>
        waitForOldConnections(context, loadBalancer?.ssh, parent, partialOrder ? [] : dependencies),
      balancer: (node, planned) =>
        place(node, planned, (order) => new LoadBalancer(node.id, { context, node, ...order }, parent)),
      database: declareData,
      store: declareData,
      app: (node, jump, planned) =>
        place(node, planned, ({ reachable, gate: dependencies }) => {
          const { restartGuard } = args;
          const declare = (gate: PrerequisiteResources, turn?: Promise<unknown>): AppServer =>
            new AppServer(node.id, { context, node, jump, reachable, gate, turn, restartGuard }, parent);
          return isolation ? isolation.declareServer(node, dependencies, declare) : declare(dependencies);
        }),
    });

    const allServers = [...hosts, ...balancers, ...databases, ...stores, ...apps];
    let finished: PrerequisiteResources = allServers.map(({ done }) => done);
    for (const { finishTransition } of balancers)
      if (finishTransition) finished = [finishTransition(partialOrder ? [] : finished)];

    const keyRemovals: pulumi.Resource[] = [];
    const everything: pulumi.Input<pulumi.Resource>[] = [
      ...machines.shared,
      ...allServers,
      ...checkElectionPorts(apps, finished),
    ];
    if (machines instanceof OwnedMachines) {
      // Pulumi would replace a dependency on a component with those on its children, and a record has none.
      everything.push(...machines.records.map(({ urn }) => urn.apply((each) => new pulumi.DependencyResource(each))));
      const revoked = revokeOldPasswords(context, machines, balancers, parent, [...databases, ...stores, ...apps]);
      // Revoking a password may restart a database, so the accounts are locked afterwards.
      everything.push(
        ...revoked,
        ...lockFormerAccounts(context, machines, balancers, parent, [...allServers, ...revoked]),
      );
      const direct = Object.fromEntries([
        ...balancers.map(({ datacenter, ssh }) => [`lb-${datacenter}`, ssh] as const),
        ...hosts.map(({ node, machine }) => [node.id, machine.ssh] as const),
      ]);
      keyRemovals.push(
        ...removeOldSshKeys(context, direct, (id, route) => machines.connectionTo(id, route), parent, allServers),
      );
      everything.push(...keyRemovals);
    }
    const { mayDestroy, isProtected = false } = args;
    this.done = new Protection(
      `${name}-protection`,
      { mayDestroy, isProtected, everything, rollout: args.begun.number - (args.staysUnfinished === true ? 1 : 0) },
      parent,
    );
    // During an SSH key rotation, the stack outputs keep the old keys until the servers have removed them, because
    // logging in after an interrupted `pulumi up` requires the old keys.
    const keysRotated = pulumi.all(removesOldKeys(change) ? keyRemovals.map(({ urn }) => urn) : []);
    this.clientKey = keysRotated.apply(() => machines.clientKey);
    this.knownHosts = keysRotated.apply(() => pulumi.output(machines.knownHosts));
    const texts = extractSharedFileContents(inputs.texts);
    // Store this deployment's planned steps as an output: Pulumi saves outputs immediately, and previews hide them.
    const rollout = mapConfigTextsInRolloutRecord(args.begun, (text) => compactBundle(text, texts));
    this.registerOutputs({ rollout, publicKey: args.publicKey ?? secrets.clientKey(1).publicKey });
  }

  /**
   * Declares the steps that run on deployed servers before any gets its final configuration: draining removed servers,
   * adding new passwords, and installing temporary configuration files.
   */
  private prepareExistingServers(context: ClusterContext, machines: OwnedMachines): PrerequisiteResources {
    const connect: ConnectToDeployedServer = ({ id, user }, route) => machines.connectionTo(id, route, user);
    const decommissioned = decommissionDepartingServers(context.change, connect, { parent: this });
    // When the internal network grows, the security groups must allow the new range before servers in that range
    // contact their gateway.
    const networkChanges = context.change.outdatedPrefixLength.length > 0 ? machines.shared : [];
    const accepted = acceptOldAndNewPasswords(context, connect, { parent: this }, [
      ...decommissioned,
      ...networkChanges,
    ]);
    return pushTransitionalConfigs(context, connect, { parent: this }, accepted);
  }

  private createMachineSource(
    name: string,
    { plan, front, change, secrets: givenSecrets, nodeFiles, begun, inPart = false }: ClusterArgs,
    secrets: DerivedSecrets,
  ): MachineSource {
    switch (plan.source) {
      case "openstack":
        return new OpenStackMachines(name, plan, change, { number: begun.number, inPart }, secrets, this, front);
      case "dedicated":
        return new DedicatedMachines(name, plan, change, inPart, secrets, this);
      case "existing":
        if (givenSecrets.sshPrivateKey === undefined) throw new Error("existing hosts require an SSH private key");
        return new ExistingMachines(plan, givenSecrets.sshPrivateKey, nodeFiles.samples);
      default:
        return plan satisfies never;
    }
  }
}

interface ProtectionArgs {
  mayDestroy: boolean;
  /** Blocks `pulumi destroy` regardless of `mayDestroy`. */
  isProtected: boolean;
  everything: pulumi.Input<pulumi.Resource>[];
  rollout: number;
}

/**
 * Protects a cluster from `pulumi destroy`. Pulumi deletes dependents first and refuses to delete a protected resource.
 * This resource depends on all others, so `pulumi destroy` fails before anything is deleted, with or without a preview.
 * Protecting the servers instead would fail too late, after other resources are gone.
 *
 * This resource is registered only after all servers are configured, so an interrupted first deployment can still be
 * destroyed. For the same reason, its output records that a rollout has completed; see core/diff/rollout.ts.
 */
export class Protection extends pulumi.ComponentResource {
  constructor(
    name: string,
    { mayDestroy, isProtected, everything, rollout }: ProtectionArgs,
    opts: pulumi.ComponentResourceOptions,
  ) {
    super(PROTECTION_TYPE, name, {}, { ...opts, protect: isProtected || !mayDestroy, dependsOn: everything });
    // `pulumi destroy` doesn't run the program, so the only text of ours in its refusal is the first protected
    // resource's name. A delete hook would also block `destroy --target` for the other resources of a user's program.
    new pulumi.ComponentResource(
      "ha-cluster:index:DestroyPermission",
      "to-destroy-set-mayDestroy-and-run-pulumi-up",
      {},
      { parent: this, protect: !mayDestroy },
    );
    this.registerOutputs({ rollout });
  }
}
