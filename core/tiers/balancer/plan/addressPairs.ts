import { networkContainsIp, containsNetwork, type IpFamily, parseIp } from "../../../config/ip.ts";
import { DEFAULT_MAX_ADDRESS_PAIRS, type Spec } from "../../../config/spec.ts";
import { parseNetworkOrThrow } from "../../../plan/addresses.ts";

/**
 * The allowed address pairs of a load balancer's external port: the VIPs, IPv4 first, so that adding IPv6 only appends
 * pairs in the preview. If the VIPs exceed Neutron's limit, the provider's ranges replace them. IPv6 ranges are tried
 * first, because a /64 for VIPs is not shared with other customers.
 */
export function planVipAddressPairs({ vips, external }: Pick<Spec, "vips" | "external">): string[] {
  const pairs: Record<IpFamily, string[]> = { ipv4: [], ipv6: [] };
  for (const family of ["ipv4", "ipv6"] as const) pairs[family] = vips.flatMap((vip) => vip[family] ?? []);
  for (const family of ["ipv6", "ipv4"] as const) {
    if (pairs.ipv4.length + pairs.ipv6.length <= (external.maxAddressPairs ?? DEFAULT_MAX_ADDRESS_PAIRS)) break;
    const ranges = external.vipRanges.filter((range) =>
      pairs[family].some((address) => ipRangeContains(range, address)),
    );
    const widest = ranges.filter((range) => !ranges.some((other) => other !== range && ipRangeContains(other, range)));
    if (widest.length < pairs[family].length) pairs[family] = widest;
  }
  return [...pairs.ipv4, ...pairs.ipv6];
}

/** Whether `inner`, an address or a range, is contained in `range`. */
export function ipRangeContains(range: string, inner: string): boolean {
  const ip = parseIp(inner);
  return ip
    ? networkContainsIp(parseNetworkOrThrow(range), ip)
    : containsNetwork(parseNetworkOrThrow(range), parseNetworkOrThrow(inner));
}

/** Lists the VIP addresses to reserve with a Neutron port. A port cannot request an address in a SLAAC subnet. */
export function listReservedVips({ vips, external }: Pick<Spec, "vips" | "external">): string[] {
  return (external.reserveVips ? vips : [])
    .flatMap(({ ipv4, ipv6 }) => [ipv4, external.ipv6?.slaac ? undefined : ipv6])
    .filter((address) => address !== undefined);
}
