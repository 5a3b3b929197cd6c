import * as pulumi from "@pulumi/pulumi";
import type { PlannedStoreServer } from "../core/plan/plan.ts";
import { declareInternalServer, type InternalServerArgs } from "./internalServer.ts";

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
