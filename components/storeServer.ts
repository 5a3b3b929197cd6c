import * as pulumi from "@pulumi/pulumi";
import type { PlannedStoreServer } from "../core/plan/plan";
import { internalServer, type InternalServerArgs } from "./internalServer";

/** One server of a store. */
export class StoreServer extends pulumi.ComponentResource {
  /** Finished when it does its part. */
  readonly done: pulumi.Resource;

  constructor(name: string, args: InternalServerArgs<PlannedStoreServer>, opts?: pulumi.ComponentResourceOptions) {
    super("ha-cluster:index:StoreServer", name, {}, opts);
    const { plan, change } = args.context;
    const { store, founder, internal } = args.node;
    // Those that were found in the cloud may have data, of which a lost state knows nothing.
    const withData = [
      ...change.served,
      ...change.unfinished.flatMap(({ standing }) => (standing.adopted ? standing.id : [])),
    ];
    const founded = plan.stores.some((each) => each.store === store && withData.includes(each.id));
    const { machine, done } = internalServer(this, args, {
      ...(founder && {
        founding: { name: `${store}.founding`, script: "store-founding.sh", what: "the store exists", founded },
      }),
    });
    this.done = done;
    this.registerOutputs({ serverId: machine.id, internal });
  }
}
