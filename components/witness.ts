import * as pulumi from "@pulumi/pulumi";
import type { WitnessServer } from "../core/plan/servers";
import { internalServer, type InternalServerArgs } from "./internalServer";

/** The third vote beside two databases. */
export class Witness extends pulumi.ComponentResource {
  /** Finished when they count it. */
  readonly done: pulumi.Resource;

  constructor(name: string, args: InternalServerArgs<WitnessServer>, opts?: pulumi.ComponentResourceOptions) {
    super("ha-cluster:index:Witness", name, {}, opts);
    const { machine, done } = internalServer(this, args);
    this.done = done;
    this.registerOutputs({ serverId: machine.id, internal: args.node.internal });
  }
}
