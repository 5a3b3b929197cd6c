import {
  networkContainsIp,
  computeSlaacAddress,
  containsNetwork,
  embedIpv4,
  hasSubnetPerServer,
  formatIp,
  formatNetwork,
  listNetworkExpansionSubnets,
  type Ip,
  networkSize,
  nthIp,
  nthSubnet,
  parseIp,
  parseNetwork,
  type Network,
} from "../config/ip.ts";
import { MAX_DATACENTERS } from "../config/schema/datacenters.ts";
import { type AppServers, countServersPerAddressSlot, type Spec } from "../config/spec.ts";
import type { LoadBalancer, Role } from "./servers.ts";

/**
 * The offset of each role's first IP address in a network. A server's offset depends only on its
 * {@link ServerPosition}, so adding or removing another server never changes its address.
 */
const FIRST_ADDRESS_OFFSET_BY_ROLE = {
  storage: 7,
  host: 7,
  "load-balancer": 11,
  database: 21,
  witness: 21,
  "app-server": 31,
};

const STORAGE_VIP_OFFSET = 10n;

/** The first IP address offset for each kind of data store. The offsets use the gaps between the other server roles. */
const STORE_ADDRESS_OFFSETS = [14, 17, 24, 27];

/**
 * The two numbers that determine a server's IP address: `slot` is the permanent number of its datacenter (from 1), and
 * `row` is its index among that datacenter's servers of the same role (from 0).
 */
export interface ServerPosition {
  slot: number;
  row: number;
}

function serverAddressOffset(role: Role, { slot, row }: ServerPosition): bigint {
  return BigInt(
    (role === "store" ? STORE_ADDRESS_OFFSETS[row]! : FIRST_ADDRESS_OFFSET_BY_ROLE[role] + row * MAX_DATACENTERS) +
      slot -
      1,
  );
}

/**
 * Finds the server position that an internal IP address belongs to: the inverse of {@link computeInternalAddress}. `builtAs`
 * is the internal network's original range, which may have been enlarged since.
 */
export function serverPositionOfAddress(
  role: keyof typeof FIRST_ADDRESS_OFFSET_BY_ROLE,
  ip: Ip,
  builtAs: Network,
): ServerPosition | undefined {
  let skipped = 0n;
  for (const subnet of listNetworkExpansionSubnets(builtAs)) {
    if (networkContainsIp(subnet, ip)) return serverPositionAtOffset(role, skipped + ip.value - subnet.first);
    skipped += countUsableAddresses(subnet);
  }
  return undefined;
}

function serverPositionAtOffset(
  role: keyof typeof FIRST_ADDRESS_OFFSET_BY_ROLE,
  offset: bigint,
): ServerPosition | undefined {
  const distance = Number(offset) - FIRST_ADDRESS_OFFSET_BY_ROLE[role];
  return distance < 0
    ? undefined
    : { slot: (distance % MAX_DATACENTERS) + 1, row: Math.floor(distance / MAX_DATACENTERS) };
}

/**
 * Computes an application server's position in the internal IP address range from the address blocks (`slots`) of its
 * group. `index` counts the group's servers in one datacenter from 0.
 */
export function appServerAddressIndex({ machines }: Spec, { slots }: AppServers, index: number): number {
  const size = countServersPerAddressSlot(machines.compact !== undefined);
  return (slots[Math.floor(index / size)]! - 1) * size + (index % size);
}

export function computeInternalAddress(spec: Spec, role: Role, place: ServerPosition): string {
  return formatIp(nthUsableAddress(spec.internal, serverAddressOffset(role, place)));
}

/** The default gateway of the servers behind the load balancers. */
export function internalGatewayOf({ internal }: Pick<Spec, "internal">): string {
  return internal.gateway ?? internal.vip;
}

export function computeStorageVip({ internal }: Spec): string {
  return formatIp(nthUsableAddress(internal, STORAGE_VIP_OFFSET));
}

/**
 * The Neutron subnets of the internal network. A subnet cannot be enlarged, and servers cannot stay attached when it is
 * replaced. So the first subnet is kept, and a larger network adds further subnets.
 */
export function internalSubnets(internal: Spec["internal"]): string[] {
  return parseInternalSubnets(internal).map(formatNetwork);
}

/** Returns the entry of {@link internalSubnets} that contains the address. */
export function findInternalSubnet(internal: Spec["internal"], ip: string): string {
  const found = internalSubnets(internal).find((each) => networkContainsIp(parseNetworkOrThrow(each), parseIp(ip)!));
  if (found === undefined) throw new Error(`${ip} is outside the internal network ${internal.cidr}`);
  return found;
}

function parseInternalSubnets({ cidr, builtAs }: Spec["internal"]): Network[] {
  const whole = parseNetworkOrThrow(cidr);
  const found: Network[] = [];
  for (const subnet of listNetworkExpansionSubnets(parseNetworkOrThrow(builtAs))) {
    if (!containsNetwork(whole, subnet)) break;
    found.push(subnet);
  }
  return found;
}

/**
 * Returns the usable IP address at `offset`, counted across the internal network's subnets. Neutron assigns neither the
 * first nor the last address of a subnet.
 */
function nthUsableAddress(internal: Spec["internal"], offset: bigint): Ip {
  let remaining = offset;
  for (const subnet of parseInternalSubnets(internal)) {
    if (remaining <= countUsableAddresses(subnet)) return nthIp(subnet, remaining);
    remaining -= countUsableAddresses(subnet);
  }
  // The network is too small. Return an address outside it, which checkAddresses then reports.
  const whole = parseNetworkOrThrow(internal.cidr);
  return nthIp(whole, countUsableAddresses(whole) + remaining);
}

function countUsableAddresses(subnet: Network): bigint {
  return networkSize(subnet) - 2n;
}

/**
 * A load balancer's own external addresses. IPv4 is the address that the provider assigned, or else is computed from
 * the server's offset. IPv6 is the first address of the server's /64, if the prefix has a /64 for each server.
 */
export function computeExternalAddresses(
  spec: Spec,
  id: string,
  place: ServerPosition,
): Pick<LoadBalancer, "external" | "macAddress"> {
  const {
    ipv4: { cidr, loadBalancers },
    ipv6,
    macAddresses,
  } = spec.external;
  const network = parseNetworkOrThrow(cidr);
  const offset = network.prefixLength > 28 ? BigInt(1 + place.slot) : serverAddressOffset("load-balancer", place);
  const ipv4 = loadBalancers?.[place.slot - 1] ?? formatIp(nthIp(network, offset));
  if (!ipv6) return { external: { ipv4 } };
  const prefix = parseNetworkOrThrow(ipv6.prefix);
  if (ipv6.slaac) {
    const macAddress = macAddresses?.[id] ?? deriveMacAddress(ipv4);
    return { external: { ipv4, ipv6: computeSlaacAddress(prefix, macAddress) }, macAddress };
  }
  const subnet = serverIpv6Subnet(spec, "load-balancer", place);
  const address = subnet === undefined ? embedIpv4(prefix, ipv4) : formatIp(nthIp(parseNetworkOrThrow(subnet), 1n));
  return { external: { ipv4, ipv6: address } };
}

/** Returns a locally administered MAC address for a new port, outside Neutron's default range fa:16:3e. */
function deriveMacAddress(ipv4: string): string {
  return ["fa:17", ...ipv4.split(".").map((byte) => Number(byte).toString(16).padStart(2, "0"))].join(":");
}

/**
 * The server's own /64 in the external prefix. Without `firstSubnet`, the /64s are numbered by the same offsets as the
 * IPv4 addresses, and /64 number 0 belongs to the provider.
 */
export function serverIpv6Subnet({ external }: Spec, role: Role, place: ServerPosition): string | undefined {
  // Storage servers reserve no /64, because their offsets would fall before `firstSubnet`.
  if (!external.ipv6 || role === "storage") return undefined;
  const { prefix, firstSubnet } = external.ipv6;
  if (!hasSubnetPerServer(parseNetworkOrThrow(prefix))) return undefined;
  const first = FIRST_ADDRESS_OFFSET_BY_ROLE["load-balancer"];
  const start =
    firstSubnet === undefined
      ? nthSubnet(parseNetworkOrThrow(prefix), 64, BigInt(first))
      : parseNetworkOrThrow(firstSubnet);
  return formatNetwork(nthSubnet(start, 64, serverAddressOffset(role, place) - BigInt(first)));
}

export function parseNetworkOrThrow(text: string): Network {
  const parsed = parseNetwork(text);
  if (!parsed) throw new Error(`Invalid network address: ${text}`);
  return parsed;
}

/**
 * Returns the address at which clients reach a VIP or a load balancer. In a routed network, that is the floating IP of
 * an IPv4 address, or a placeholder name until the floating IP is allocated.
 */
export function toPublicAddress({ external: { routed } }: Pick<Spec, "external">, address: string): string {
  if (!routed || address.includes(":")) return address;
  return routed.floatingIps[address] ?? `floating-ip-of-${address}.invalid`;
}
