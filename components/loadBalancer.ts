import * as pulumi from "@pulumi/pulumi";
import { isBackendTransitionDue, withTransitionalBackends } from "../core/tiers/balancer/diff/backendTransition.ts";
import type { PlannedLoadBalancer } from "../core/plan/plan.ts";
import { bundleFiles } from "../core/push/render/bundle.ts";
import type { ClusterContext, PrerequisiteResources, ServerOrder } from "./context.ts";
import { prepareServerForStop } from "./decommission.ts";
import { declareFloatingIpProbes } from "./floatingIpProbes.ts";
import { planPushOrder, prepareConfigPush } from "./push.ts";
import { SSH_CONNECT_ATTEMPTS, declareOneTimeCommand, withTimeout } from "./remote.ts";
import type { SshConnection } from "./machines/machine.ts";
import { formatPushCommand } from "../core/state/commandText.ts";
import { confirmNetworkChanges } from "./confirmNetworkChanges.ts";

export interface LoadBalancerArgs extends ServerOrder {
  context: ClusterContext;
  node: PlannedLoadBalancer;
}

/** A server with keepalived and HAProxy on the external and internal networks. Also its datacenter's SSH jump host. */
export class LoadBalancer extends pulumi.ComponentResource {
  readonly datacenter: string;
  readonly ssh: SshConnection;
  /**
   * Completes when this load balancer serves the planned configuration. If `finishTransition` is set, HAProxy still
   * uses transitional backend settings at that point.
   */
  readonly done: pulumi.Resource;
  /**
   * Declares the command that replaces the transitional backend settings with the final configuration. Set only in a run
   * that needs them; see core/tiers/balancer/diff/backendTransition.ts.
   */
  readonly finishTransition?: (dependencies: PrerequisiteResources) => pulumi.Resource;

  constructor(name: string, args: LoadBalancerArgs, opts?: pulumi.ComponentResourceOptions) {
    super("ha-cluster:index:LoadBalancer", name, {}, opts);
    const { context, node } = args;
    const machine = context.machines.loadBalancer(
      node,
      (ssh) => prepareServerForStop(node, ssh, context, { parent: this }, args.gate),
      this,
      args.gate,
    );
    this.datacenter = node.datacenter;
    this.ssh = machine.ssh;
    const { prerequisites, pushConfig } = prepareConfigPush(
      node.id,
      {
        role: node.role,
        machine,
        scripts: context.scripts(node),
        change: context.change,
        configAuthor: context.signatures[node.id],
        ...context.content(node),
      },
      { parent: this },
      planPushOrder(node.id, machine, context, args),
    );
    const transition = context.change.backendTransition;
    const isDue = isBackendTransitionDue(transition);
    const relaxed =
      transition && (isDue || transition.previouslyTransitioned.includes(node.id))
        ? declareOneTimeCommand(
            `${node.id}-relaxed-checks`,
            {
              ssh: machine.ssh,
              script: withTimeout(formatPushCommand(node.role, "files")),
              stdin: bundleFiles(context.content(withTransitionalBackends(node, transition)).files),
              attempts: SSH_CONNECT_ATTEMPTS.booting,
              label: transition.label,
              isDue,
            },
            { parent: this },
            prerequisites,
          )
        : undefined;
    if (relaxed && isDue) {
      this.done = confirmNetworkChanges(relaxed, machine.ssh, prerequisites);
      this.finishTransition = pushConfig;
    } else {
      this.done = pushConfig([]);
    }
    declareFloatingIpProbes(context, node, machine, { parent: this, dependsOn: [this.done] });
    this.registerOutputs({ serverId: machine.id, external: node.external });
  }
}
