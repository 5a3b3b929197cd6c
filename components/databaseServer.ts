import * as pulumi from "@pulumi/pulumi";
import { requireDatabaseCluster } from "../core/tiers/database/cluster.ts";
import { getDatabaseEngine } from "../core/tiers/database/engines.ts";
import type { PlannedDatabase } from "../core/plan/plan.ts";
import { declareInternalServer, type InternalServerArgs } from "./internalServer.ts";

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
