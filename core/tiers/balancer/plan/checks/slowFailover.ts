import type { Problem } from "../../../../config/problems.ts";
import { formatKeyPath } from "../../../../config/schema/messages.ts";
import type { Plan, PlannedLoadBalancer } from "../../../../plan/plan.ts";
import { MAX_FAILURE_DETECTION_SECONDS } from "../timers.ts";

/**
 * Warns about settings that work, but make a load balancer failover slower than the recovery from any other failure.
 */
export function* warnSlowFailover({ loadBalancers }: Plan): Iterable<Problem> {
  const slowNode = loadBalancers.find(({ syncGroup }) => !syncGroup.release.preemptsImmediately);
  if (slowNode) {
    const { release, instances } = slowNode.syncGroup;
    yield {
      path: formatKeyPath(["machines", "loadBalancers", slowNode.datacenter, "release"]),
      cause: `${slowNode.release} has keepalived ${release.version}, which takes over the VIPs in two steps: \`pulumi up\` bridges the gap, but a manual handover leaves the VIPs unreachable for up to ${(3 * instances[0]!.advertInterval).toFixed(1)} s`,
      hint: "put the load balancer into maintenance only when traffic is low, or upgrade to Ubuntu 20.04 or later, which has no such gap",
    };
  }
  const slowest = Math.max(...loadBalancers.map(masterDownInterval));
  if (slowest <= MAX_FAILURE_DETECTION_SECONDS) return;
  yield {
    path: "vrrp.advertInterval",
    cause: `a failed load balancer is detected only after ${slowest.toFixed(1)} s (three advert intervals plus the skew time), whereas health checks detect other failures within ${MAX_FAILURE_DETECTION_SECONDS} s`,
    hint: "set vrrp.advertInterval to 1 or 2 seconds, or to a fraction such as 0.2 for a faster failover",
  };
}

/**
 * Master_Down_Interval (section 6.1 of RFC 3768 and RFC 5798): the seconds without an advert after which this backup
 * takes over.
 */
function masterDownInterval({ syncGroup }: PlannedLoadBalancer): number {
  const each = syncGroup.instances.map(({ priority, advertInterval, version }) => {
    const skew = ((256 - priority) / 256) * (version === 2 ? 1 : advertInterval);
    return 3 * advertInterval + skew;
  });
  return Math.max(...each);
}
