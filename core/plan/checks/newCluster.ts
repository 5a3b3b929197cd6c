import { networkContainsIp, parseIp } from "../../config/ip.ts";
import type { Problem } from "../../config/problems.ts";
import type { Spec } from "../../config/spec.ts";
import { parseNetworkOrThrow } from "../addresses.ts";
import { type Plan, listServers } from "../plan.ts";

const DAY_MS = 24 * 60 * 60 * 1000;

/**
 * Checks `quorumRisk.on` and the IPv6 gateway. Problems block the creation of a cluster. They are only warnings for a
 * deployed cluster, which already works and may need the provider's help for a fix.
 */
export function* checkNewCluster(spec: Spec, planned: Plan, now: Date): Iterable<Problem> {
  yield* rejectFutureQuorumRiskDate(spec, now);
  yield* checkIpv6Gateway(spec, planned);
}

/** Rejects a future date in `quorumRisk.on`, the day the risk was accepted. One day is tolerated for time zones. */
function* rejectFutureQuorumRiskDate({ quorumRisk }: Spec, now: Date): Iterable<Problem> {
  if (quorumRisk === undefined || Date.parse(quorumRisk.on) <= now.getTime() + DAY_MS) return;
  yield {
    path: "quorumRisk.on",
    cause: `${quorumRisk.on} is in the future: today is ${now.toISOString().slice(0, 10)}`,
    hint: "set the date on which the risk was accepted; if that date is right, correct this machine's clock",
  };
}

function* checkIpv6Gateway({ external: { ipv6 } }: Spec, planned: Plan): Iterable<Problem> {
  // Existing hosts may share a /64 with their gateway.
  if (ipv6 === undefined || planned.source === "existing") return;
  const gateway = parseIp(ipv6.gateway)!;
  const servers = listServers(planned);
  const owner = servers.find(
    ({ ipv6Subnet, ...node }) =>
      ipv6Subnet !== undefined &&
      networkContainsIp(parseNetworkOrThrow(ipv6Subnet), gateway) &&
      !("external" in node && node.external.ipv6 === ipv6.gateway),
  );
  if (!owner) return;
  yield {
    path: "external.ipv6.gateway",
    cause: `${ipv6.gateway} is in ${owner.ipv6Subnet!}, the /64 reserved for server ${owner.id}`,
    hint: "ask the provider which /64s are yours, and set external.ipv6.firstSubnet to the first of them",
  };
}
