import * as pulumi from "@pulumi/pulumi";
import type { PlannedLoadBalancer } from "../plan/plan";
import type { Context, Gate } from "./context";
import { beforeStop } from "./farewell";
import { recognised } from "./login";
import { push } from "./push";
import type { Door } from "./machines/machine";

export interface LoadBalancerArgs {
  context: Context;
  node: PlannedLoadBalancer;
  gate: Gate;
}

/** keepalived and haproxy on a machine with a leg in both networks; jump host of its datacenter. */
export class LoadBalancer extends pulumi.ComponentResource {
  readonly datacenter: string;
  readonly door: Door;
  /** Finished when this load balancer serves what the plan says. */
  readonly done: pulumi.Resource;

  constructor(name: string, args: LoadBalancerArgs, opts?: pulumi.ComponentResourceOptions) {
    super("ha-cluster:index:LoadBalancer", name, {}, opts);
    const { context, node } = args;
    const machine = context.machines.loadBalancer(
      node,
      (door) => beforeStop(node, door, context, { parent: this }, args.gate),
      this,
      args.gate,
    );
    this.datacenter = node.datacenter;
    this.door = machine.door;
    this.done = push(
      node.id,
      {
        role: node.role,
        machine,
        scripts: context.scripts(node),
        change: context.change,
        signature: context.signatures[node.id],
        ...context.content(node),
      },
      { parent: this },
      recognised(node.id, machine, context, args.gate),
    );
    this.registerOutputs({ serverId: machine.id, external: node.external });
  }
}
