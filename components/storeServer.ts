import * as pulumi from "@pulumi/pulumi";
import type { PlannedStoreServer } from "../core/plan/plan";
import { declareInternalServer, type InternalServerArgs } from "./internalServer";

/** One server of a store, such as a cache or a search index. */
export class StoreServer extends pulumi.ComponentResource {
  /** Completes when the server has joined the store and is healthy. */
  readonly done: pulumi.Resource;

  constructor(name: string, args: InternalServerArgs<PlannedStoreServer>, opts?: pulumi.ComponentResourceOptions) {
    super("ha-cluster:index:StoreServer", name, {}, opts);
    const { plan, change } = args.context;
    const { store, founder, internal } = args.node;
    // Servers that were adopted from the cloud after the state was lost may already hold data.
    const withData = [
      ...change.served,
      ...change.unfinished.flatMap(({ current }) => (current.adopted ? current.id : [])),
    ];
    const founded = plan.stores.some((each) => each.store === store && withData.includes(each.id));
    const { machine, done } = declareInternalServer(this, args, {
      ...(founder && {
        founding: { name: `${store}.founding`, script: "store-founding.sh", what: "the store exists", founded },
      }),
    });
    this.done = done;
    this.registerOutputs({ serverId: machine.id, internal });
  }
}
