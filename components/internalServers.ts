import * as pulumi from "@pulumi/pulumi";
import type { InternalServer, PlannedDatabase, PlannedStoreServer } from "../core/plan/plan.ts";
import type { PlannedStorageServer, WitnessServer } from "../core/plan/servers.ts";
import { requireDatabaseCluster } from "../core/tiers/database/cluster.ts";
import { getDatabaseEngine } from "../core/tiers/database/engines.ts";
import type { ClusterContext, ServerOrder } from "./context.ts";
import { prepareServerForStop } from "./decommission.ts";
import type { LoadBalancer } from "./loadBalancer.ts";
import type { Machine, SshConnection } from "./machines/machine.ts";
import { planPushOrder, pushToServer, type ServerDeploymentArgs } from "./push.ts";

export type PlannedDataServer = PlannedDatabase | WitnessServer | PlannedStoreServer | PlannedStorageServer;

/** These names are part of the URNs in the state. */
const COMPONENT_NAMES = {
  database: "DatabaseServer",
  witness: "Witness",
  store: "StoreServer",
  storage: "StorageServer",
};

export interface InternalServerArgs<Node> extends ServerOrder {
  context: ClusterContext;
  node: Node;
  /**
   * The load balancer that is the server's SSH jump host. Absent for an existing host, whose SSH route is in the
   * stack file.
   */
  jump: LoadBalancer | undefined;
  /** If set, the server's turn also waits for this promise. */
  turn?: Promise<unknown> | undefined;
}

/** Declares a server that is only on the internal network, and the commands that install its configuration. */
export function declareInternalServer(
  parent: pulumi.Resource,
  { context, node, jump, ...order }: InternalServerArgs<InternalServer>,
  extraSteps: Pick<ServerDeploymentArgs, "bootstrapStep" | "delivery" | "floatingIpRules"> = {},
): { machine: Machine; done: pulumi.Resource } {
  const before = (ssh: SshConnection): pulumi.Resource[] =>
    prepareServerForStop(node, ssh, context, { parent }, order.gate);
  const machine = context.machines.internalServer(node, jump?.ssh, before, parent);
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
    planPushOrder(node.id, machine, context, order),
  );
  return { machine, done };
}

/** A server of the database, of a store or of the shared storage. */
export class DataServer extends pulumi.ComponentResource {
  /** Completes when the server has joined its peers. A storage server may still be copying their data. */
  readonly done: pulumi.Resource;

  constructor(name: string, args: InternalServerArgs<PlannedDataServer>, opts?: pulumi.ComponentResourceOptions) {
    super(`ha-cluster:index:${COMPONENT_NAMES[args.node.role]}`, name, {}, opts);
    const { machine, done } = declareInternalServer(this, args, { bootstrapStep: planBootstrapStep(args) });
    this.done = done;
    this.registerOutputs({ serverId: machine.id, internal: args.node.internal });
  }
}

function planBootstrapStep({
  node,
  context: { plan, change, isBootstrapped },
}: InternalServerArgs<PlannedDataServer>): ServerDeploymentArgs["bootstrapStep"] {
  if (node.role === "witness" || !node.isBootstrapNode) return undefined;
  if (node.role === "database") {
    const script = getDatabaseEngine(requireDatabaseCluster(plan)).bootstrapScript;
    return { name: "database-founding", script, skipMessage: "the cluster exists", isBootstrapped };
  }
  if (node.role === "storage")
    return {
      name: "storage.bootstrap",
      script: "storage-bootstrap.sh",
      skipMessage: "the storage exists",
      isBootstrapped: plan.storage!.servers.some(({ id, volume }) => volume && change.configuredServers.includes(id)),
    };
  // Servers that were imported from OpenStack after the Pulumi state was lost may already hold data.
  const withData = [
    ...change.configuredServers,
    ...change.unfinished.flatMap(({ current }) => (current.adopted ? current.id : [])),
  ];
  return {
    name: `${node.store}.founding`,
    script: "store-founding.sh",
    skipMessage: "the store exists",
    isBootstrapped: plan.stores.some(({ store, id }) => store === node.store && withData.includes(id)),
  };
}
