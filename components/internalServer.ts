import * as pulumi from "@pulumi/pulumi";
import type { InternalServer } from "../core/plan/plan.ts";
import type { ClusterContext, PrerequisiteResources } from "./context.ts";
import type { LoadBalancer } from "./loadBalancer.ts";
import type { Machine } from "./machines/machine.ts";
import { prepareServerForStop } from "./decommission.ts";
import { afterHostKeyInstalled } from "./login.ts";
import { pushToServer, type ServerDeploymentArgs } from "./push.ts";
import type { SshConnection } from "./machines/machine.ts";

export interface InternalServerArgs<Node> {
  context: ClusterContext;
  node: Node;
  /**
   * The load balancer that is the server's SSH jump host. Absent for an existing host, whose SSH route is in the
   * stack file.
   */
  jump: LoadBalancer | undefined;
  /** The resources that must complete before this server is changed. */
  gate: PrerequisiteResources;
  /** If set, nothing is pushed to the server until this promise resolves. */
  turn?: Promise<unknown> | undefined;
}

/** Declares a server that is only on the internal network, and the commands that install its configuration. */
export function declareInternalServer(
  parent: pulumi.Resource,
  { context, node, jump, gate: dependencies, turn }: InternalServerArgs<InternalServer>,
  extraSteps: Pick<ServerDeploymentArgs, "bootstrapStep" | "delivery" | "floatingIpRules"> = {},
): { machine: Machine; done: pulumi.Resource } {
  // Wait until the load balancer that serves as SSH jump host is configured. Loading its firewall for the first time
  // hangs open connections that conntrack does not know. It is also the gateway to the package repositories.
  const prerequisites = [...dependencies, ...(jump ? [jump.done] : [])];
  const before = (ssh: SshConnection): pulumi.Resource[] =>
    prepareServerForStop(node, ssh, context, { parent }, prerequisites);
  const machine = context.machines.internalServer(node, jump?.ssh, before, parent);
  const ready = afterHostKeyInstalled(node.id, machine, context, prerequisites);
  const done = pushToServer(
    node.id,
    {
      role: node.role,
      machine,
      scripts: context.scripts(node),
      change: context.change,
      configAuthor: context.signatures[node.id],
      ...context.content(node),
      ...extraSteps,
    },
    { parent },
    turn ? pulumi.output(turn.then(() => true)).apply(() => pulumi.output(ready)) : ready,
  );
  return { machine, done };
}
