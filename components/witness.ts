import * as pulumi from "@pulumi/pulumi";
import type { WitnessServer } from "../core/plan/servers.ts";
import { declareInternalServer, type InternalServerArgs } from "./internalServer.ts";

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
