import { readHostAddress, checkReservedAddress } from "../../../config/addresses.ts";
import {
  networkContainsIp,
  formatIp,
  formatNetwork,
  networkSize,
  nthIp,
  type IpFamily,
  type Ip,
} from "../../../config/ip.ts";
import type { Problem } from "../../../config/problems.ts";
import { hasKey, sortedEntries, type PartialStackFile } from "../../../config/schema/draft.ts";
import { formatNameList } from "../../../config/schema/messages.ts";
import type { ExternalNetworks } from "../../../config/checks/external.ts";

type PartialVip = NonNullable<NonNullable<PartialStackFile["vips"]>[string]>;

export function* checkVips(draft: PartialStackFile, external: ExternalNetworks): Generator<Problem> {
  if (!draft.vips) return;
  const vips = sortedEntries(draft.vips);
  if (vips.length === 0) {
    yield {
      path: "vips",
      cause: "is empty; a cluster needs at least one VIP",
      hint: "add a VIP, for example `www: { ipv4: 203.0.113.100 }`",
    };
    return;
  }
  yield* checkPrimaryVip(vips);
  yield* checkVrrpAdvertisedVips(vips);
  const owners = new Map<string, string>();
  for (const [name, vip] of vips) {
    if (!vip) continue;
    if (!hasKey(vip, "ipv4") && !hasKey(vip, "ipv6")) {
      yield { path: `vips.${name}`, cause: "has no address", hint: "set `ipv4`, `ipv6` or both" };
    }
    for (const family of ["ipv4", "ipv6"] as const) {
      const path = `vips.${name}.${family}`;
      const ip = yield* readHostAddress(path, vip[family], family);
      if (!ip) continue;
      yield* checkVipAddress(path, ip, external);
      const address = formatIp(ip);
      const owner = owners.get(address);
      if (owner !== undefined) {
        yield {
          path,
          cause: `${address} is already the address of \`${owner}\``,
          hint: "give each VIP a unique address",
        };
      } else {
        owners.set(address, path);
      }
    }
  }
}

/**
 * Checks that exactly one VIP is primary and that it has an IPv4 address. The VRRP instance is based on that address.
 */
function* checkPrimaryVip(vips: [string, PartialVip | undefined][]): Generator<Problem> {
  const [firstVip, ...others] = vips;
  if (firstVip && others.length === 0) {
    const [name, vip] = firstVip;
    if (vip?.primary === false) {
      yield {
        path: `vips.${name}.primary`,
        cause: "is false, but a cluster's only VIP is always primary",
        hint: "remove the key",
      };
    }
    yield* checkPrimaryHasIpv4(name, vip);
    return;
  }
  const hasInvalidEntry = vips.some(([, vip]) => !vip || (hasKey(vip, "primary") && vip.primary === undefined));
  const primaries = vips.filter(([, vip]) => vip?.primary === true);
  if (primaries.length === 0 && !hasInvalidEntry) {
    yield {
      path: "vips",
      cause: `none of ${formatNameList(vips.map(([name]) => name))} is marked as primary`,
      hint: "set `primary: true` on one VIP; VRRP advertises its address, and the choice does not affect clients",
    };
  }
  for (const [name, vip] of primaries) yield* checkPrimaryHasIpv4(name, vip);
  for (const [name] of primaries.slice(1)) {
    yield {
      path: `vips.${name}.primary`,
      cause: `\`${primaries[0]![0]}\` is already the primary VIP`,
      hint: "set `primary: true` on only one VIP",
    };
  }
}

/**
 * Validates each VIP's `advertised` key. The primary VIP is always in the VRRP advertisements; other VIPs need an IPv4
 * address to be included.
 */
function* checkVrrpAdvertisedVips(vips: [string, PartialVip | undefined][]): Generator<Problem> {
  for (const [name, vip] of vips) {
    const primary = vip?.primary ?? vips.length === 1;
    if (vip?.advertised === false && primary) {
      yield {
        path: `vips.${name}.advertised`,
        cause: "is false, but the primary VIP is always included in VRRP advertisements",
        hint: "remove the key",
      };
    } else if (vip?.advertised === true && !hasKey(vip, "ipv4")) {
      yield {
        path: `vips.${name}.advertised`,
        cause: "applies only to an IPv4 address, but this VIP has none",
        hint: "remove the key, or add `ipv4`",
      };
    }
  }
}

function* checkPrimaryHasIpv4(name: string, vip: PartialVip | undefined): Generator<Problem> {
  if (!vip || hasKey(vip, "ipv4") || !hasKey(vip, "ipv6")) return;
  yield {
    path: `vips.${name}.ipv4`,
    cause: "is missing; the primary VIP needs an IPv4 address",
    hint: "add an IPv4 address from external.vipRanges, for example `ipv4: 203.0.113.100`",
  };
}

function* checkVipAddress(path: string, ip: Ip, external: ExternalNetworks): Generator<Problem> {
  const address = formatIp(ip);
  if (ip.family === "ipv6" && !external.hasIpv6) {
    yield {
      path,
      cause: "is an IPv6 address, but the external network has no IPv6",
      hint: "add `external.ipv6` with `prefix` and `gateway`, and a range for VIPs",
    };
    return;
  }
  const current = external.networks[ip.family];
  const former = external.previousNetworks[ip.family];
  const network = former && networkContainsIp(former, ip) ? former : current;
  if (former !== false && network && !networkContainsIp(network, ip)) {
    yield {
      path,
      cause: `${address} is outside the external network ${formatNetwork(network)}`,
      hint: `use an address from external.vipRanges in ${formatNetwork(network)}`,
    };
    return;
  }
  const gateway = external.gateways[ip.family];
  if (gateway?.value === ip.value) {
    yield { path, cause: `${address} is the provider's gateway`, hint: "use an unused address" };
  }
  const link =
    ip.family === "ipv6" ? { family: ip.family, first: (ip.value >> 64n) << 64n, prefixLength: 64 } : network;
  if (link) yield* checkReservedAddress(path, ip, link);
  yield* checkInVipRanges(path, ip, external);
}

function* checkInVipRanges(path: string, ip: Ip, external: ExternalNetworks): Generator<Problem> {
  if (!external.areVipRangesValid || external.vipRanges.some((range) => networkContainsIp(range, ip))) return;
  const ranges = external.vipRanges.filter((range) => range.family === ip.family);
  const familyName: Record<IpFamily, string> = { ipv4: "IPv4", ipv6: "IPv6" };
  const example = ranges[0] && formatIp(nthIp(ranges[0], networkSize(ranges[0]) > 1n ? 1n : 0n));
  yield {
    path,
    cause:
      ranges.length === 0
        ? `external.vipRanges has no ${familyName[ip.family]} range, so the hypervisor's ACL would drop ${formatIp(ip)}`
        : `${formatIp(ip)} is outside every range that the hypervisor's ACL allows for VIPs (${ranges.map(formatNetwork).join(", ")})`,
    hint:
      example === undefined
        ? "ask the provider to allow a range, and add it to external.vipRanges"
        : `use an address from external.vipRanges, for example ${example}, or ask the provider to allow this address`,
  };
}
