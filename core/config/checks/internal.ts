import { readHostAddress, readNetwork, readNetworkOrAddress, checkReservedAddress } from "../addresses.ts";
import {
  networkContainsIp,
  containsNetwork,
  formatIp,
  formatNetwork,
  listNetworkExpansionSubnets,
  networksOverlap,
  type Ip,
  type Network,
  nthIp,
  parseIp,
  parseNetwork,
} from "../ip.ts";
import type { Problem } from "../problems.ts";
import type { PartialStackFile } from "../schema/draft.ts";

/** The longest prefix that leaves enough addresses for the servers, which start at the network's 11th address. */
const MAX_INTERNAL_PREFIX_LENGTH = 25;

/** The first and last offset of the servers that a cluster may get later, other than application servers. */
const SERVER_OFFSETS = [7n, 30n];

/**
 * Validates the stack file's `internal` section, and returns the internal network if it parses.
 *
 * @param deployedCidr the network that the cluster was first deployed with; undefined for a new cluster
 */
export function* checkInternalNetwork(
  draft: PartialStackFile,
  [external, former]: readonly (Network | false | undefined)[],
  deployedCidr: string | undefined,
): Generator<Problem, Network | undefined> {
  const path = "internal.cidr";
  const network = yield* readInternalNetwork(path, draft.internal?.cidr);
  for (const [externalNetwork, key] of [
    [external, "external.ipv4.cidr"],
    [former, "external.ipv4.former"],
  ] as const) {
    if (!network || !externalNetwork || !networksOverlap(network, externalNetwork)) continue;
    yield {
      path,
      cause: `${formatNetwork(network)} overlaps the external network ${formatNetwork(externalNetwork)}`,
      hint: `use an internal network that does not overlap ${key}`,
    };
  }
  const builtAs =
    (yield* checkOriginalInternalSubnet(draft.internal?.builtAs, network)) ??
    (deployedCidr === undefined ? undefined : parseNetwork(deployedCidr));
  yield* checkInternalAddress("internal.vip", draft.internal?.vip, network, builtAs);
  yield* checkInternalAddress("internal.gateway", draft.internal?.gateway, network, builtAs);
  if (network) yield* checkInternalGateway(draft, network, builtAs ?? network);
  return network;
}

function* readInternalNetwork(path: string, text: string | undefined): Generator<Problem, Network | undefined> {
  const network = yield* readNetwork(path, text, "ipv4");
  if (network && network.prefixLength > MAX_INTERNAL_PREFIX_LENGTH) {
    yield {
      path,
      cause: `/${network.prefixLength} is too small for the servers, whose addresses start at the network's 11th address`,
      hint: `use a prefix length of ${MAX_INTERNAL_PREFIX_LENGTH} or less, for example 198.51.100.0/24`,
    };
  }
  return network;
}

function* checkOriginalInternalSubnet(
  text: string | undefined,
  network: Network | undefined,
): Generator<Problem, Network | undefined> {
  const path = "internal.builtAs";
  const original = yield* readInternalNetwork(path, text);
  if (!original || !network || containsNetwork(network, original)) return original;
  yield {
    path,
    cause: `${formatNetwork(original)} is not inside ${formatNetwork(network)}; \`internal.cidr\` must contain the original network`,
    hint: "set it to the network that the cluster was first deployed with, or remove it: deployed servers keep their addresses without it",
  };
  return undefined;
}

function* checkInternalGateway(
  { internal, external, machines }: PartialStackFile,
  network: Network,
  builtAs: Network,
): Generator<Problem> {
  const path = "internal.gateway";
  const gateway = parseIp(internal?.gateway ?? "");
  if (!gateway) return;
  const [first, last] = SERVER_OFFSETS.map((offset) => nthIp(builtAs, offset)) as [Ip, Ip];
  if (gateway.value === parseIp(internal?.vip ?? "")?.value)
    yield { path, cause: "is the same address as `internal.vip`", hint: "give `internal.vip` another address" };
  else if (gateway.value >= first.value && gateway.value <= last.value)
    yield {
      path,
      cause: `is between ${formatIp(first)} and ${formatIp(last)}, which are reserved for servers`,
      hint: "use the first or the last host address of the network",
    };
  if (machines?.source !== "openstack") return;
  if (external?.routed !== true)
    yield {
      path,
      cause: "needs a router, which a cluster in OpenStack has only with `external.routed: true`",
      hint: "remove this key, or use a routed network (see docs/clouds.md)",
    };
  else if (builtAs.prefixLength > network.prefixLength)
    yield {
      path: "internal.cidr",
      cause: "cannot be enlarged with `internal.gateway`, because Neutron's router serves only the original subnet",
      hint: `set it back to ${formatNetwork(builtAs)}, or create a new stack with a larger network`,
    };
}

function* checkInternalAddress(
  path: string,
  text: string | undefined,
  network: Network | undefined,
  builtAs: Network | undefined,
): Generator<Problem> {
  const address = yield* readHostAddress(path, text, "ipv4");
  if (!address || !network) return;
  if (!networkContainsIp(network, address)) {
    yield {
      path,
      cause: `${formatIp(address)} is outside the internal network ${formatNetwork(network)}`,
      hint: `use an address in ${formatNetwork(network)}, for example the first host address`,
    };
  }
  yield* checkReservedAddress(path, address, network);
  // Neutron has one subnet for the original network and one for each doubling of its size. Each subnet has its own
  // network and broadcast address.
  for (const subnet of listNetworkExpansionSubnets(builtAs ?? network)) {
    if (!containsNetwork(network, subnet)) break;
    if (subnet.prefixLength !== network.prefixLength) yield* checkReservedAddress(path, address, subnet);
  }
}

/** Validates the addresses in `ssh.allowedFrom`, `monitoring.from` and `nameservers`. */
export function* checkAllowlistsAndNameservers(draft: PartialStackFile): Generator<Problem> {
  if (draft.ssh?.allowedFrom?.length === 0) {
    yield {
      path: "ssh.allowedFrom",
      cause: "is empty, which would block all SSH access, including that of ha-cluster",
      hint: "list the networks that operators connect from, for example [203.0.113.0/24]",
    };
  }
  for (const [index, text] of (draft.ssh?.allowedFrom ?? []).entries()) {
    yield* readNetworkOrAddress(`ssh.allowedFrom[${index}]`, text);
  }
  for (const [index, text] of (draft.monitoring?.from ?? []).entries()) {
    yield* readNetworkOrAddress(`monitoring.from[${index}]`, text);
  }
  for (const [index, text] of (draft.nameservers ?? []).entries()) {
    yield* readHostAddress(`nameservers[${index}]`, text, "ipv4");
  }
}
