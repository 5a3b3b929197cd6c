import {
  readGateway,
  readNetwork,
  readNetworkOrAddress,
  readIpv4AddressRange,
  checkReservedAddress,
} from "../addresses.ts";
import {
  networkContainsIp,
  containsNetwork,
  formatIp,
  formatNetwork,
  hasSubnetPerServer,
  networksOverlap,
  type IpFamily,
  type Ip,
  type Network,
  parseNetwork,
  parseAddressRange,
  type AddressRange,
} from "../ip.ts";
import type { Problem } from "../problems.ts";
import { hasKey, type PartialStackFile } from "../schema/draft.ts";
import { formatNameList } from "../schema/messages.ts";

/** The external network settings that parsed successfully, for the checks that depend on them. */
export interface ExternalNetworks {
  networks: Partial<Record<IpFamily, Network>>;
  /**
   * The external networks used before a renumbering, which may still contain VIPs. An entry is `false` if its value is
   * invalid; VIPs are then not checked against the networks.
   */
  previousNetworks: Partial<Record<IpFamily, Network | false>>;
  gateways: Partial<Record<IpFamily, Ip>>;
  vipRanges: Network[];
  /** False if `vipRanges` is missing, empty or has an invalid entry. VIPs are then not checked against the ranges. */
  areVipRangesValid: boolean;
  /** Whether `external.ipv6` is set, even to an invalid value. */
  hasIpv6: boolean;
}

export function* checkExternalNetwork(draft: PartialStackFile): Generator<Problem, ExternalNetworks> {
  const { external } = draft;
  const ipv4 = yield* checkNetwork("external.ipv4.cidr", external?.ipv4?.cidr, "ipv4", PREFIX_LENGTH_LIMITS.ipv4);
  const ipv6 = yield* checkNetwork("external.ipv6.prefix", external?.ipv6?.prefix, "ipv6", PREFIX_LENGTH_LIMITS.ipv6);
  const networks = { ipv4, ipv6 };
  const former = {
    ipv4: yield* checkPreviousExternalSubnet(
      "external.ipv4.former",
      external?.ipv4,
      networks.ipv4,
      "ipv4",
      PREFIX_LENGTH_LIMITS.ipv4,
    ),
    ipv6: yield* checkPreviousExternalSubnet(
      "external.ipv6.former",
      external?.ipv6,
      networks.ipv6,
      "ipv6",
      PREFIX_LENGTH_LIMITS.ipv6,
    ),
  };
  const gateways = {
    ipv4: yield* checkGateway("external.ipv4.gateway", external?.ipv4?.gateway, "ipv4", ipv4),
    ipv6: yield* checkGateway("external.ipv6.gateway", external?.ipv6?.gateway, "ipv6", ipv6),
  };
  yield* checkLoadBalancerIpRanges(external?.ipv4?.loadBalancers, ipv4, gateways.ipv4);
  yield* checkFirstIpv6Subnet(external?.ipv6?.firstSubnet, ipv6);
  if (external?.ipv6?.slaac === true && ipv6 && ipv6.prefixLength !== 64) {
    yield {
      path: "external.ipv6.slaac",
      cause: `SLAAC needs a /64, but the prefix is ${formatNetwork(ipv6)}`,
      hint: "remove the key, or set `prefix` to the /64 of the Neutron subnet",
    };
  }
  const hasIpv6 = external === undefined || hasKey(external, "ipv6");
  const parsed: ExternalNetworks = {
    networks,
    previousNetworks: former,
    gateways,
    vipRanges: [],
    areVipRangesValid: external?.vipRanges !== undefined,
    hasIpv6,
  };
  if (external?.vipRanges?.length === 0) {
    yield {
      path: "external.vipRanges",
      cause: "is empty, so there is no address range for VIPs",
      hint: "list the ranges that the hypervisor's ACL allows for VIPs, for example [203.0.113.96/28]",
    };
    parsed.areVipRangesValid = false;
  }
  for (const [index, text] of (external?.vipRanges ?? []).entries()) {
    const path = `external.vipRanges[${index}]`;
    const range = yield* readNetworkOrAddress(path, text);
    if (!range) {
      parsed.areVipRangesValid = false;
      continue;
    }
    parsed.vipRanges.push(range);
    yield* checkVipRange(path, range, parsed);
  }
  return parsed;
}

/** The minimum and maximum prefix length of an external network. */
const PREFIX_LENGTH_LIMITS: Record<IpFamily, readonly [number, number]> = { ipv4: [16, 29], ipv6: [16, 64] };

const PREFIX_LENGTH_REASONS: Record<IpFamily, string> = {
  ipv4: "a smaller network has too few addresses for the servers and VIPs, and a larger one is probably a typo",
  ipv6: "an IPv6 link needs a /64, and a larger prefix than a /16 is probably a typo",
};

function* checkNetwork(
  path: string,
  text: string | undefined,
  family: IpFamily,
  [minLength, maxLength]: readonly [number, number],
): Generator<Problem, Network | undefined> {
  const network = yield* readNetwork(path, text, family);
  if (network && (network.prefixLength < minLength || network.prefixLength > maxLength)) {
    yield {
      path,
      cause: `the prefix length must be /${minLength} to /${maxLength}, not /${network.prefixLength}: ${PREFIX_LENGTH_REASONS[family]}`,
      hint: `use a network with a prefix length from ${minLength} to ${maxLength}`,
    };
    // Return no network if the prefix length is invalid, so that addresses in it cause no follow-up errors.
    return undefined;
  }
  return network;
}

/**
 * Validates `former`, the previous network during a renumbering. Its VIPs stay in service together with those of the
 * new network for as long as clients use them.
 */
function* checkPreviousExternalSubnet(
  path: string,
  configured: { former?: string | undefined } | undefined,
  network: Network | undefined,
  family: IpFamily,
  lengths: readonly [number, number],
): Generator<Problem, Network | false | undefined> {
  if (configured === undefined || !hasKey(configured, "former")) return undefined;
  const former = yield* checkNetwork(path, configured.former, family, lengths);
  if (former && network && networksOverlap(former, network)) {
    yield {
      path,
      cause: `${formatNetwork(former)} overlaps the current external network ${formatNetwork(network)}`,
      hint: "set it to the previous external network, or remove it when no VIP uses that network any more",
    };
  }
  return former ?? false;
}

/** The IPv6 link-local subnet. Many providers use `fe80::1` as the gateway. */
const LINK_LOCAL_SUBNET = parseNetwork("fe80::/64")!;

function* checkGateway(
  path: string,
  text: string | undefined,
  family: IpFamily,
  network: Network | undefined,
): Generator<Problem, Ip | undefined> {
  const gateway = yield* readGateway(path, text, family);
  if (!gateway || !network) return gateway;
  if (networkContainsIp(LINK_LOCAL_SUBNET, gateway)) {
    yield* checkReservedAddress(path, gateway, LINK_LOCAL_SUBNET);
    return gateway;
  }
  if (!networkContainsIp(network, gateway)) {
    yield {
      path,
      cause: `${formatIp(gateway)} is outside the external network ${formatNetwork(network)}`,
      hint: `use the provider's gateway address in ${formatNetwork(network)}`,
    };
  }
  yield* checkReservedAddress(path, gateway, network);
  return gateway;
}

/** Validates the load balancer addresses that the provider assigned in a network shared with other customers. */
function* checkLoadBalancerIpRanges(
  configured: readonly (string | undefined)[] | undefined,
  network: Network | undefined,
  gateway: Ip | undefined,
): Generator<Problem> {
  const earlierSpans: (AddressRange & { text: string })[] = [];
  for (const [index, text] of (configured ?? []).entries()) {
    const path = `external.ipv4.loadBalancers[${index}]`;
    const span = yield* readIpv4AddressRange(path, text);
    if (!span) continue;
    const ends = [span.first, span.last].map((value): Ip => ({ family: "ipv4", value }));
    if (network && !ends.every((ip) => networkContainsIp(network, ip))) {
      yield {
        path,
        cause: `${text!} is outside the external network ${formatNetwork(network)}`,
        hint: `use addresses in ${formatNetwork(network)}`,
      };
      continue;
    }
    if (network) for (const ip of ends) yield* checkReservedAddress(path, ip, network);
    if (gateway && gateway.value >= span.first && gateway.value <= span.last) {
      yield {
        path,
        cause: `${formatIp(gateway)} is the provider's gateway`,
        hint: "remove the gateway address from the list",
      };
    }
    const overlapping = earlierSpans.find(({ first, last }) => first <= span.last && span.first <= last);
    if (overlapping)
      yield { path, cause: `${text!} overlaps ${overlapping.text}`, hint: "list each address only once" };
    earlierSpans.push({ ...span, text: text! });
  }
}

/**
 * Checks that `external.ipv4.loadBalancers` has an address for each datacenter, at the list position given by the
 * datacenter's `slot` number. Runs only after the whole file has passed schema validation.
 */
export function* checkLoadBalancerAddressCount(
  { ipv4 }: { ipv4: { loadBalancers?: string[] | undefined } },
  slots: Record<string, number>,
): Generator<Problem> {
  const spans = ipv4.loadBalancers?.map((text) => parseAddressRange(text));
  if (!spans?.every((span) => span !== undefined)) return;
  const count = spans.reduce((sum, { first, last }) => sum + last - first + 1n, 0n);
  const unassigned = Object.entries(slots).filter(([, slot]) => BigInt(slot) > count);
  if (unassigned.length === 0) return;
  yield {
    path: "external.ipv4.loadBalancers",
    cause: `has only ${count} ${count === 1n ? "address" : "addresses"}, which leaves none for ${formatNameList(unassigned.map(([name]) => name))} (slot ${unassigned.map(([, slot]) => slot).join(" and ")})`,
    hint: `list ${Math.max(...Object.values(slots))} addresses assigned by the provider, in the order of the datacenters' slots`,
  };
}

function* checkFirstIpv6Subnet(text: string | undefined, prefix: Network | undefined): Generator<Problem> {
  const path = "external.ipv6.firstSubnet";
  const subnet = yield* readNetwork(path, text, "ipv6");
  if (!subnet) return;
  if (prefix && !hasSubnetPerServer(prefix)) {
    yield { path, cause: `${formatNetwork(prefix)} is too small to give each server a /64`, hint: "remove the key" };
  } else if (subnet.prefixLength !== 64) {
    yield {
      path,
      cause: `${formatNetwork(subnet)} is not a /64`,
      hint: "use the first /64 that is available for servers",
    };
  } else if (prefix && !containsNetwork(prefix, subnet)) {
    yield {
      path,
      cause: `${formatNetwork(subnet)} is outside the external prefix ${formatNetwork(prefix)}`,
      hint: `use a /64 in ${formatNetwork(prefix)}`,
    };
  }
}

function* checkVipRange(
  path: string,
  range: Network,
  { networks, previousNetworks: former, gateways, hasIpv6 }: ExternalNetworks,
): Generator<Problem> {
  const rangeText = formatNetwork(range);
  const network = networks[range.family];
  if (range.family === "ipv6" && !hasIpv6) {
    yield {
      path,
      cause: `${rangeText} is outside the external network, which has no IPv6`,
      hint: "add `external.ipv6`, or remove this range",
    };
    return;
  }
  if (range.family === "ipv6" && range.prefixLength < 64) {
    yield {
      path,
      cause: `${rangeText} is larger than a /64`,
      hint: "use a /64 that is reserved for VIPs, or a part of one",
    };
  }
  const formerNetwork = former[range.family];
  if (!network || formerNetwork === false || (formerNetwork && containsNetwork(formerNetwork, range))) return;
  if (!containsNetwork(network, range)) {
    yield {
      path,
      cause: `${rangeText} is outside the external network ${formatNetwork(network)}`,
      hint: `use a range in ${formatNetwork(network)}`,
    };
    return;
  }
  const gateway = gateways[range.family];
  if (range.family === "ipv6" && gateway && networkContainsIp(range, gateway)) {
    yield {
      path,
      cause: `${rangeText} contains the provider's gateway ${formatIp(gateway)}`,
      hint: "use a different /64 of the prefix for the VIPs, or a smaller range such as a /112",
    };
  }
}
