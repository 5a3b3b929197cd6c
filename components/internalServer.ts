import type * as pulumi from "@pulumi/pulumi";
import type { InternalServer } from "../core/plan/plan";
import type { Context, Gate } from "./context";
import type { LoadBalancer } from "./loadBalancer";
import type { Machine } from "./machines/machine";
import { beforeStop } from "./decommission";
import { recognised } from "./login";
import { push, type Push } from "./push";
import type { Door } from "./machines/machine";

export interface InternalServerArgs<Node> {
  context: Context;
  node: Node;
  /** The load balancer of its datacenter, by way of which it is reached; absent where somebody else built it, and said the way. */
  jump: LoadBalancer | undefined;
  gate: Gate;
}

/** A machine on the internal network alone, and what is pushed to it. */
export function internalServer(
  parent: pulumi.Resource,
  { context, node, jump, gate }: InternalServerArgs<InternalServer>,
  besides: Pick<Push, "founding" | "delivery"> = {},
): { machine: Machine; done: pulumi.Resource } {
  // Its jump host has to be done first: loading the firewall there for the first time cuts connections that conntrack
  // has not seen begin, and they hang. Besides, a load balancer is the way out to package archives.
  const turn = [...gate, ...(jump ? [jump.done] : [])];
  const before = (door: Door): pulumi.Resource[] => beforeStop(node, door, context, { parent }, turn);
  const machine = context.machines.internalServer(node, jump?.door, before, parent);
  const done = push(
    node.id,
    {
      role: node.role,
      machine,
      scripts: context.scripts(node),
      change: context.change,
      signature: context.signatures[node.id],
      ...context.content(node),
      ...besides,
    },
    { parent },
    recognised(node.id, machine, context, turn),
  );
  return { machine, done };
}
