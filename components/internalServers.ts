import * as pulumi from "@pulumi/pulumi";
import type { InternalServer, PlannedDatabase, PlannedStoreServer } from "../core/plan/plan.ts";
import type { PlannedStorageServer, WitnessServer } from "../core/plan/servers.ts";
import { requireDatabaseCluster } from "../core/tiers/database/cluster.ts";
import { getDatabaseEngine } from "../core/tiers/database/engines.ts";
import type { ClusterContext, PrerequisiteResources } from "./context.ts";
import { prepareServerForStop } from "./decommission.ts";
import type { LoadBalancer } from "./loadBalancer.ts";
import { afterHostKeyInstalled } from "./login.ts";
import type { Machine, SshConnection } from "./machines/machine.ts";
import { pushToServer, type ServerDeploymentArgs } from "./push.ts";

export interface InternalServerArgs<Node> {
  context: ClusterContext;
  node: Node;
  /**
   * The load balancer that is the server's SSH jump host. Absent for an existing host, whose SSH route is in the
   * stack file.
   */
  jump: LoadBalancer | undefined;
  /** The resources that must complete before this server is changed. */
  gate: PrerequisiteResources;
  /** If set, nothing is pushed to the server until this promise resolves. */
  turn?: Promise<unknown> | undefined;
}

/** Declares a server that is only on the internal network, and the commands that install its configuration. */
export function declareInternalServer(
  parent: pulumi.Resource,
  { context, node, jump, gate: dependencies, turn }: InternalServerArgs<InternalServer>,
  extraSteps: Pick<ServerDeploymentArgs, "bootstrapStep" | "delivery" | "floatingIpRules"> = {},
): { machine: Machine; done: pulumi.Resource } {
  // Wait until the load balancer that serves as SSH jump host is configured. Loading its firewall for the first time
  // hangs open connections that conntrack does not know. It is also the gateway to the package repositories.
  const prerequisites = [...dependencies, ...(jump ? [jump.done] : [])];
  const before = (ssh: SshConnection): pulumi.Resource[] =>
    prepareServerForStop(node, ssh, context, { parent }, prerequisites);
  const machine = context.machines.internalServer(node, jump?.ssh, before, parent);
  const ready = afterHostKeyInstalled(node.id, machine, context, prerequisites);
  const done = pushToServer(
    node.id,
    {
      role: node.role,
      machine,
      scripts: context.scripts(node),
      change: context.change,
      configAuthor: context.signatures[node.id],
      ...context.content(node),
      ...extraSteps,
    },
    { parent },
    turn ? pulumi.output(turn.then(() => true)).apply(() => pulumi.output(ready)) : ready,
  );
  return { machine, done };
}

/** One node of the database cluster. */
export class DatabaseServer extends pulumi.ComponentResource {
  /** Completes when this node is synced with the cluster. */
  readonly done: pulumi.Resource;

  constructor(name: string, args: InternalServerArgs<PlannedDatabase>, opts?: pulumi.ComponentResourceOptions) {
    super("ha-cluster:index:DatabaseServer", name, {}, opts);
    const { plan, isBootstrapped } = args.context;
    const cluster = requireDatabaseCluster(plan);
    const { machine, done } = declareInternalServer(this, args, {
      ...(args.node.isBootstrapNode && {
        bootstrapStep: {
          name: "database-founding",
          script: getDatabaseEngine(cluster).bootstrapScript,
          skipMessage: "the cluster exists",
          isBootstrapped,
        },
      }),
    });
    this.done = done;
    this.registerOutputs({ serverId: machine.id, internal: args.node.internal });
  }
}

/** The quorum member that provides the third vote for two database nodes. */
export class Witness extends pulumi.ComponentResource {
  /** Completes when the witness has joined the database quorum. */
  readonly done: pulumi.Resource;

  constructor(name: string, args: InternalServerArgs<WitnessServer>, opts?: pulumi.ComponentResourceOptions) {
    super("ha-cluster:index:Witness", name, {}, opts);
    const { machine, done } = declareInternalServer(this, args);
    this.done = done;
    this.registerOutputs({ serverId: machine.id, internal: args.node.internal });
  }
}

/** One server of a store, such as a cache or a search index. */
export class StoreServer extends pulumi.ComponentResource {
  /** Completes when the server has joined the store and is healthy. */
  readonly done: pulumi.Resource;

  constructor(name: string, args: InternalServerArgs<PlannedStoreServer>, opts?: pulumi.ComponentResourceOptions) {
    super("ha-cluster:index:StoreServer", name, {}, opts);
    const { plan, change } = args.context;
    const { store, isBootstrapNode, internal } = args.node;
    // Servers that were imported from OpenStack after the Pulumi state was lost may already hold data.
    const withData = [
      ...change.configuredServers,
      ...change.unfinished.flatMap(({ current }) => (current.adopted ? current.id : [])),
    ];
    const isBootstrapped = plan.stores.some((each) => each.store === store && withData.includes(each.id));
    const { machine, done } = declareInternalServer(this, args, {
      ...(isBootstrapNode && {
        bootstrapStep: {
          name: `${store}.founding`,
          script: "store-founding.sh",
          skipMessage: "the store exists",
          isBootstrapped,
        },
      }),
    });
    this.done = done;
    this.registerOutputs({ serverId: machine.id, internal });
  }
}

/** One member of the storage cluster: a DRBD data node with its volume, or the quorum node. */
export class StorageServer extends pulumi.ComponentResource {
  /** Completes when the server has joined the cluster. A data node may still be copying the data from its peer. */
  readonly done: pulumi.Resource;

  constructor(name: string, args: InternalServerArgs<PlannedStorageServer>, opts?: pulumi.ComponentResourceOptions) {
    super("ha-cluster:index:StorageServer", name, {}, opts);
    const { plan, change } = args.context;
    const { machine, done } = declareInternalServer(this, args, {
      ...(args.node.isBootstrapNode && {
        bootstrapStep: {
          name: "storage.bootstrap",
          script: "storage-bootstrap.sh",
          skipMessage: "the storage exists",
          isBootstrapped: plan.storage!.servers.some(
            ({ id, volume }) => volume && change.configuredServers.includes(id),
          ),
        },
      }),
    });
    this.done = done;
    this.registerOutputs({ serverId: machine.id, internal: args.node.internal });
  }
}
