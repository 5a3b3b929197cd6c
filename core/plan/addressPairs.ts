import { contains, containsNetwork, type Family, parseIp } from "../config/ip";
import { MOST_PAIRS, type Spec } from "../config/spec";
import { network } from "./addresses";

/**
 * What a load balancer's external port may send from besides its own addresses: the VIPs, by family, so that a preview of the IPv6
 * rollout shows pairs that come after those that are there. Where these are more than Neutron takes, the ranges that the provider
 * has given: IPv6's first, as a /64 for VIPs is nobody else's.
 */
export function vipPairs({ vips, external }: Pick<Spec, "vips" | "external">): string[] {
  const pairs: Record<Family, string[]> = { ipv4: [], ipv6: [] };
  for (const family of ["ipv4", "ipv6"] as const) pairs[family] = vips.flatMap((vip) => vip[family] ?? []);
  for (const family of ["ipv6", "ipv4"] as const) {
    if (pairs.ipv4.length + pairs.ipv6.length <= (external.mostPairs ?? MOST_PAIRS)) break;
    const ranges = external.vipRanges.filter((range) => pairs[family].some((address) => isIn(range, address)));
    const widest = ranges.filter((range) => !ranges.some((other) => other !== range && isIn(other, range)));
    if (widest.length < pairs[family].length) pairs[family] = widest;
  }
  return [...pairs.ipv4, ...pairs.ipv6];
}

/** Whether an address, or a range, is in another range. */
export function isIn(range: string, inner: string): boolean {
  const ip = parseIp(inner);
  return ip ? contains(network(range), ip) : containsNetwork(network(range), network(inner));
}
