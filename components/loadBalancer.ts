import * as pulumi from "@pulumi/pulumi";
import { isTransitionDue, withRelaxedChecks } from "../core/diff/healthTransition";
import type { PlannedLoadBalancer } from "../core/plan/plan";
import { bundle } from "../core/render/bundle";
import type { Context, Gate } from "./context";
import { beforeStop } from "./decommission";
import { recognised } from "./login";
import { preparePush, pushCommand } from "./push";
import { ATTEMPTS, once } from "./remote";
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
  /** Finished when this load balancer serves what the plan says, with relaxed health checks if `finishTransition` is set. */
  readonly done: pulumi.Resource;
  /** Set during a health check transition: declares the push of the planned configuration, which waits for `gate`. */
  readonly finishTransition?: (gate: Gate) => pulumi.Resource;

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
    const { prerequisites, pushConfig } = preparePush(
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
    const transition = context.change.healthTransition;
    const due = isTransitionDue(transition);
    const relaxed =
      transition && (due || transition.earlier.includes(node.id))
        ? once(
            `${node.id}-relaxed-checks`,
            {
              door: machine.door,
              script: pushCommand(node.role, "files"),
              stdin: bundle(context.content(withRelaxedChecks(node, transition)).files),
              attempts: ATTEMPTS.booting,
              words: transition.label,
              due,
            },
            { parent: this },
            prerequisites,
          )
        : undefined;
    if (relaxed && due) {
      this.done = relaxed;
      this.finishTransition = pushConfig;
    } else {
      this.done = pushConfig([]);
    }
    this.registerOutputs({ serverId: machine.id, external: node.external });
  }
}
