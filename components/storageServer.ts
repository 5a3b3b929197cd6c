import * as pulumi from "@pulumi/pulumi";
import type { PlannedStorageServer } from "../core/plan/servers.ts";
import { declareInternalServer, type InternalServerArgs } from "./internalServer.ts";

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
