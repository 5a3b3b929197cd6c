import type * as pulumi from "@pulumi/pulumi";
import { jumpHostLookup } from "../core/diff/sshRoutes.ts";
import { toPublicAddress } from "../core/plan/addresses.ts";
import { HAPROXY_TIMERS } from "../core/tiers/balancer/plan/timers.ts";
import type { ClusterContext, PrerequisiteResources } from "./context.ts";
import type { ConnectToDeployedServer } from "./decommission.ts";
import type { SshConnection } from "./machines/machine.ts";
import { renderTemporaryBundle } from "../core/diff/transitions.ts";
import { formatPushCommand } from "../core/state/commandText.ts";
import { declareOneTimeCommand, withTimeout } from "./remote.ts";
import { confirmNetworkChanges } from "./confirmNetworkChanges.ts";

/**
 * Pushes a transitional configuration that supports both the old and the new settings, one server at a time. Load
 * balancers go first, so that the servers behind them can then switch to the new settings.
 *
 * @returns the resources that must complete before any server gets its final configuration
 */
export function pushTransitionalConfigs(
  { plan, change, machines, nodeFiles }: ClusterContext,
  connect: ConnectToDeployedServer,
  opts: { parent: pulumi.Resource },
  dependencies: PrerequisiteResources,
): PrerequisiteResources {
  const jumps = jumpHostLookup(change);
  let previous = dependencies;
  for (const { planned: node, current } of change.kept) {
    const move = change.transitions[node.id];
    if (!move || (move.isDue && !change.protectedServers.includes(node.id))) continue;
    const jumpHost = jumps(node.datacenter);
    const route =
      "external" in node
        ? { host: current.sshAddress ?? toPublicAddress(plan, node.external.ipv4) }
        : { host: node.internal, ...(jumpHost && { jump: connect(jumpHost, { host: jumpHost.sshAddress! }) }) };
    const script = withTimeout(formatPushCommand(node.role, "files"));
    const args = { script, ssh: connect(current, route), label: move.label, isDue: move.isDue };
    // The security groups must allow a new port before any server connects to it.
    const done = declareOneTimeCommand(
      `${node.id}-between`,
      { ...args, stdin: renderTemporaryBundle(plan, node, change, nodeFiles.samples) },
      opts,
      move.isDue ? [...previous, ...machines.shared] : [],
    );
    if (move.isDue) previous = [confirmNetworkChanges(done, args.ssh, previous)];
  }
  return previous;
}

/**
 * After a backend port changes, waits for HAProxy's keep-alive timeout. Until then, old HAProxy processes still forward
 * requests to the old port.
 */
export function waitForOldConnections(
  { change }: ClusterContext,
  ssh: SshConnection | undefined,
  opts: { parent: pulumi.Resource },
  dependencies: PrerequisiteResources,
): PrerequisiteResources {
  if (!change.pause || !ssh) return dependencies;
  // Sleeping on a server is the only way to put a delay between two Pulumi resources.
  const script = `sleep ${HAPROXY_TIMERS.httpKeepAlive + 5}`;
  const done = declareOneTimeCommand("ports-pause", { ssh, script, ...change.pause }, opts, dependencies);
  return change.pause.isDue ? [done] : dependencies;
}
