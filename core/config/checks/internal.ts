import { readHostAddress, readNetwork, readNetworkOrAddress, checkReservedAddress } from "../addresses";
import {
  networkContainsIp,
  containsNetwork,
  formatIp,
  formatNetwork,
  listNetworkExpansionSubnets,
  networksOverlap,
  type Network,
  parseNetwork,
} from "../ip";
import type { Problem } from "../problems";
import type { PartialStackFile } from "../schema/draft";

/** The longest prefix that leaves enough addresses for the servers, which start at the network's 11th address. */
const MAX_INTERNAL_PREFIX_LENGTH = 25;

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
  yield* checkInternalVip(draft.internal?.vip, network, builtAs);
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

function* checkInternalVip(
  text: string | undefined,
  network: Network | undefined,
  builtAs: Network | undefined,
): Generator<Problem> {
  const path = "internal.vip";
  const vip = yield* readHostAddress(path, text, "ipv4");
  if (!vip || !network) return;
  if (!networkContainsIp(network, vip)) {
    yield {
      path,
      cause: `${formatIp(vip)} is outside the internal network ${formatNetwork(network)}`,
      hint: `use an address in ${formatNetwork(network)}, for example the first host address`,
    };
  }
  yield* checkReservedAddress(path, vip, network);
  // Neutron has one subnet for the original network and one for each doubling of its size. Each subnet has its own
  // network and broadcast address.
  for (const subnet of listNetworkExpansionSubnets(builtAs ?? network)) {
    if (!containsNetwork(network, subnet)) break;
    if (subnet.prefixLength !== network.prefixLength) yield* checkReservedAddress(path, vip, subnet);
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
