import { contains, parseIp } from "../../config/ip";
import type { Problem } from "../../config/problems";
import type { Spec } from "../../config/spec";
import { network } from "../addresses";
import { type Plan, serversOf } from "../plan";

const DAY = 24 * 60 * 60 * 1000;

/** What a cluster is not built with. One that stands goes on with it: it works, and to change it may need others. */
export function* checkBeforeBuilding(spec: Spec, planned: Plan, now: Date): Iterable<Problem> {
  yield* checkSignature(spec, now);
  yield* checkGateway(spec, planned);
}

/** By a day, as it may be tomorrow already where it was signed. */
function* checkSignature({ quorumRisk }: Spec, now: Date): Iterable<Problem> {
  if (quorumRisk === undefined || Date.parse(quorumRisk.on) <= now.getTime() + DAY) return;
  yield {
    path: "quorumRisk.on",
    cause: `${quorumRisk.on} is yet to come, and today is ${now.toISOString().slice(0, 10)}: nobody has accepted anything then`,
    mend: "write the day on which the risk was accepted; if it is right, set this machine's clock",
  };
}

function* checkGateway({ external: { ipv6 } }: Spec, planned: Plan): Iterable<Problem> {
  // Hosts that exist share a /64 with their gateway as they like.
  if (ipv6 === undefined || planned.source === "existing") return;
  const gateway = parseIp(ipv6.gateway)!;
  const servers = serversOf(planned);
  const owner = servers.find(
    ({ ipv6Subnet, ...node }) =>
      ipv6Subnet !== undefined &&
      contains(network(ipv6Subnet), gateway) &&
      !("external" in node && node.external.ipv6 === ipv6.gateway),
  );
  if (!owner) return;
  yield {
    path: "external.ipv6.gateway",
    cause: `${ipv6.gateway} lies in ${owner.ipv6Subnet!}, the /64 that belongs to server ${owner.id} alone`,
    mend: "ask the provider which /64s are yours, and write the first of them as external.ipv6.firstSubnet",
  };
}
