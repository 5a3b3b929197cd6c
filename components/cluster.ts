import * as pulumi from "@pulumi/pulumi";
import type { Secrets } from "../core/config/spec";
import type { Change } from "../core/diff/change";
import { forgets } from "../core/diff/logins";
import { type RolloutRecord, mapTexts } from "../core/diff/rollout";
import type { NodeFiles } from "../core/scripts/readNodeFiles";
import type { Plan } from "../core/plan/plan";
import { SCRIPTS } from "../core/base/file";
import { abridged, besideScripts } from "../core/render/bundle";
import { filesOf } from "../core/render/files";
import { shown } from "../core/render/scripts";
import { secretsOf } from "../core/render/secrets";
import { DerivedSecrets } from "../core/secrets/derive";
import { known, type Releases } from "../core/tiers/app/release";
import { AppServer } from "./appServer";
import { letPass, moveServers } from "./transitions";
import type { Context, Gate } from "./context";
import { leave, type StandingDoor } from "./decommission";
import { DatabaseServer } from "./databaseServer";
import { forgetKeys } from "./login";
import { LoadBalancer } from "./loadBalancer";
import { ExistingMachines } from "./machines/existing";
import type { MachineSource } from "./machines/machine";
import { OpenStackMachines } from "./machines/openstack";
import { acceptAll, acceptOne } from "./passwords";
import { Protection } from "./protection";
import { NodeScripts } from "./scripts";
import { StoreServer } from "./storeServer";
import { inTurn } from "./rolloutOrder";
import { Witness } from "./witness";

export interface ClusterArgs {
  plan: Plan;
  /** In the clear: everything of them is marked secret before it goes anywhere. */
  secrets: Secrets;
  nodeFiles: NodeFiles;
  change: Change;
  /** What is noted in the state before anything is pushed; see core/diff/rollout.ts. */
  begun: RolloutRecord;
  /** By which the cluster's first root secret is known; see core/diff/rootSecret.ts. Absent as long as that is the one that it has. */
  publicKey?: string | undefined;
  /** Who has made each server's files what they are, by its id; see core/diff/author.ts. */
  signatures?: Readonly<Record<string, string>>;
  /** What applications run, by group, as far as the stack file says it. */
  releases?: Releases;
  /** Whether this is a `pulumi up --target`; see core/base/switches.ts. */
  inPart?: boolean;
  /** Whether `pulumi destroy` may delete it. */
  mayDestroy: boolean;
}

/** A whole cluster: load balancers one at a time, then databases, stores and application servers. */
export class Cluster extends pulumi.ComponentResource {
  /** By which this program logs in to every server. */
  readonly clientKey: pulumi.Output<string>;
  /** Public host keys as known_hosts(5) wants them, one line per server. */
  readonly knownHosts: pulumi.Output<string[]>;

  constructor(name: string, args: ClusterArgs, opts?: pulumi.ComponentResourceOptions) {
    const { plan, nodeFiles, releases = {} } = args;
    // The state has the scripts here and nowhere else: so a preview shows each line that changes once, and `npm run verify` knows what
    // belongs on a machine. Of what was copied to one it has a hash.
    const inputs = {
      ...shown(nodeFiles, SCRIPTS),
      ...(Object.keys(releases).length > 0 && { releases: known(releases) }),
    };
    super("ha-cluster:index:Cluster", name, inputs, opts);
    const scripts = NodeScripts.of(nodeFiles, plan);
    const parent = { parent: this };
    const secrets = DerivedSecrets.of(args.secrets, plan);
    const machines = this.machines(name, args, secrets);
    const { change, signatures = {} } = args;
    const { founded } = change;
    const context: Context = {
      plan,
      secrets,
      nodeFiles,
      scripts,
      machines,
      change,
      signatures,
      founded,
      releases,
      content: (node) => ({
        files: filesOf(plan, node, nodeFiles.samples),
        secrets: secretsOf(plan, node, args.secrets, secrets),
      }),
    };

    const ready = machines instanceof OpenStackMachines ? this.prepare(context, machines) : [];
    const { balancers, databases, stores, apps } = inTurn(plan, args.change, ready, {
      pause: (gate, by: LoadBalancer | undefined) => letPass(context, by?.door, parent, gate),
      balancer: (node, gate) => new LoadBalancer(node.id, { context, node, gate }, parent),
      database: (node, jump, gate) =>
        node.role === "witness"
          ? new Witness(node.id, { context, node, jump, gate }, parent)
          : new DatabaseServer(node.id, { context, node, jump, gate }, parent),
      store: (node, jump, gate) => new StoreServer(node.id, { context, node, jump, gate }, parent),
      app: (node, jump, gate) => new AppServer(node.id, { context, node, jump, gate }, parent),
    });

    let finished: Gate = [...balancers, ...apps].map(({ done }) => done);
    for (const { finishTransition } of balancers) if (finishTransition) finished = [finishTransition(finished)];

    const forgotten: pulumi.Resource[] = [];
    const everything = [...machines.shared, ...balancers, ...databases, ...stores, ...apps];
    if (machines instanceof OpenStackMachines) {
      const through = [...balancers, ...databases, ...stores, ...apps];
      everything.push(...acceptOne(context, machines, balancers, parent, [...databases, ...stores, ...apps]));
      forgotten.push(...forgetKeys(context, balancers, (id, way) => machines.door(id, way), parent, through));
      everything.push(...forgotten);
    }
    const protect = plan.source === "openstack" && !args.mayDestroy;
    new Protection(
      `${name}-protection`,
      { protect, everything, rollout: args.begun.number - (args.inPart === true ? 1 : 0) },
      parent,
    );
    // Whoever logs in after a run that was cut needs the old keys, which the stack's outputs have until these are there.
    const turned = pulumi.all(forgets(change) ? forgotten.map(({ urn }) => urn) : []);
    this.clientKey = turned.apply(() => machines.clientKey);
    this.knownHosts = turned.apply(() => machines.knownHosts);
    const texts = besideScripts(inputs.texts);
    // Of outputs the engine takes note at once, and no preview shows them.
    const rollout = mapTexts(args.begun, (text) => abridged(text, texts));
    this.registerOutputs({ rollout, publicKey: args.publicKey ?? secrets.clientKey(1).publicKey });
  }

  /** What has to be done to servers that stand before any is changed for good. */
  private prepare(context: Context, machines: OpenStackMachines): Gate {
    const door: StandingDoor = ({ id, user }, way) => machines.door(id, way, user);
    const gone = leave(context.change, door, { parent: this });
    // The cloud's firewall has to know the larger network before anybody in it asks a gateway.
    const known = context.change.otherLength.length > 0 ? machines.shared : [];
    const accepted = acceptAll(context, door, { parent: this }, [...gone, ...known]);
    return moveServers(context, door, { parent: this }, accepted);
  }

  private machines(
    name: string,
    { plan, change, secrets: given, nodeFiles, begun, inPart = false }: ClusterArgs,
    secrets: DerivedSecrets,
  ): MachineSource {
    switch (plan.source) {
      case "openstack":
        return new OpenStackMachines(name, plan, change, { number: begun.number, inPart }, secrets, this);
      case "existing":
        if (given.sshPrivateKey === undefined) throw new Error("machines that exist need a private key");
        return new ExistingMachines(plan, given.sshPrivateKey, nodeFiles.samples);
      default:
        return plan satisfies never;
    }
  }
}
