import * as pulumi from "@pulumi/pulumi";
import type { FloatingIps } from "../core/config/spec.ts";
import type { PlannedLoadBalancer } from "../core/plan/plan.ts";
import { renderFloatingIpTargets } from "../core/tiers/monitoring/render/monitoringFiles.ts";
import { FLOATING_IP_TARGETS_FILE } from "../core/tiers/monitoring/monitoring.ts";
import type { ClusterContext } from "./context.ts";
import type { Machine } from "./machines/machine.ts";
import { declareRemoteCommand, sudoPrefix } from "./remote.ts";

/** Returns the floating IP of each VIP, or undefined if the network is not routed. */
export function selectVipFloatingIps({ plan, floatingIps }: ClusterContext): pulumi.Output<FloatingIps> | undefined {
  if (!floatingIps) return undefined;
  const ofVips = Object.entries(floatingIps).filter(([address]) => plan.vips.some(({ ipv4 }) => ipv4 === address));
  return pulumi.output(Object.fromEntries(ofVips));
}

/**
 * Tells a load balancer's Prometheus to probe the VIPs' floating IPs. They can't be in its configuration files, which
 * are rendered before Neutron allocates them.
 */
export function declareFloatingIpProbes(
  context: ClusterContext,
  node: PlannedLoadBalancer,
  machine: Machine,
  opts: pulumi.CustomResourceOptions,
): void {
  const { plan } = context;
  const floatingIps = selectVipFloatingIps(context);
  if (!floatingIps || !plan.monitoring?.receivers) return;
  const stdin = floatingIps.apply((known) => renderFloatingIpTargets(plan, node, known));
  const script = `${sudoPrefix(machine.ssh)}sh -c 'umask 022 && cat >"$0.new" && mv "$0.new" "$0"' ${FLOATING_IP_TARGETS_FILE}`;
  declareRemoteCommand(`${node.id}-probes`, { script, stdin }, machine, opts);
}
