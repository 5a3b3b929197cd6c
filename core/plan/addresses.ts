import {
  contains,
  containsNetwork,
  formatIp,
  formatNetwork,
  growth,
  type Ip,
  networkSize,
  nthIp,
  nthSubnet,
  parseIp,
  parseNetwork,
  type Network,
} from "../config/ip";
import { type AppServers, BLOCK, MOST_DATACENTERS, type Spec } from "../config/spec";
import type { Role } from "./servers";

/**
 * The offset of each role's first address in a network. A server's offset depends only on its datacenter's slot and its
 * row, so adding or removing another server never changes it. An application server's row depends on its group's slots
 * and its number.
 */
const FIRST = { "load-balancer": 11, database: 21, witness: 21, "app-server": 31 };

/** The first offset of each row of store servers. These rows use the gaps between the other roles. */
const STORE_ROWS = [14, 17, 24, 27];

/**
 * A server's position: the slot of its datacenter (from 1), and its row among that datacenter's servers of its role
 * (from 0).
 */
export interface Place {
  slot: number;
  row: number;
}

function offset(role: Role, { slot, row }: Place): bigint {
  return BigInt((role === "store" ? STORE_ROWS[row]! : FIRST[role] + row * MOST_DATACENTERS) + slot - 1);
}

/**
 * The inverse of {@link internalAddress}. `builtAs` is the internal network's original range, which may have been
 * enlarged since.
 */
export function placeOf(role: keyof typeof FIRST, ip: Ip, builtAs: Network): Place | undefined {
  let skipped = 0n;
  for (const subnet of growth(builtAs)) {
    if (contains(subnet, ip)) return placeAt(role, skipped + ip.value - subnet.first);
    skipped += hosts(subnet);
  }
  return undefined;
}

function placeAt(role: keyof typeof FIRST, offset: bigint): Place | undefined {
  const distance = Number(offset) - FIRST[role];
  return distance < 0
    ? undefined
    : { slot: (distance % MOST_DATACENTERS) + 1, row: Math.floor(distance / MOST_DATACENTERS) };
}

/** The row of a group's application server. `index` counts the group's servers in one datacenter from 0. */
export function rowOf({ slots }: Pick<AppServers, "slots">, index: number): number {
  return (slots[Math.floor(index / BLOCK)]! - 1) * BLOCK + (index % BLOCK);
}

export function internalAddress(spec: Spec, role: Role, place: Place): string {
  return formatIp(nthHost(spec.internal, offset(role, place)));
}

/**
 * The Neutron subnets of the internal network. A subnet cannot be enlarged, and servers cannot stay attached when it is
 * replaced. So the first subnet is kept, and a larger network adds further subnets.
 */
export function internalSubnets(internal: Spec["internal"]): string[] {
  return subnetsOf(internal).map(formatNetwork);
}

/** Returns the entry of {@link internalSubnets} that contains the address. */
export function subnetOf(internal: Spec["internal"], ip: string): string {
  const found = internalSubnets(internal).find((each) => contains(network(each), parseIp(ip)!));
  if (found === undefined) throw new Error(`${ip} is outside the internal network ${internal.cidr}`);
  return found;
}

function subnetsOf({ cidr, builtAs }: Spec["internal"]): Network[] {
  const whole = network(cidr);
  const found: Network[] = [];
  for (const subnet of growth(network(builtAs))) {
    if (!containsNetwork(whole, subnet)) break;
    found.push(subnet);
  }
  return found;
}

/**
 * The usable address at this offset, counted across the subnets. Neutron assigns neither the first nor the last address
 * of a subnet.
 */
function nthHost(internal: Spec["internal"], offset: bigint): Ip {
  let remaining = offset;
  for (const subnet of subnetsOf(internal)) {
    if (remaining <= hosts(subnet)) return nthIp(subnet, remaining);
    remaining -= hosts(subnet);
  }
  // The network is too small. Return an address outside it, which checkAddresses then reports.
  const whole = network(internal.cidr);
  return nthIp(whole, hosts(whole) + remaining);
}

function hosts(subnet: Network): bigint {
  return networkSize(subnet) - 2n;
}

/**
 * A load balancer's own external addresses. IPv4 is the address that the provider assigned, or else is computed from
 * the server's offset. IPv6 is the first address of the server's /64.
 */
export function externalAddress(spec: Spec, place: Place): { ipv4: string; ipv6?: string } {
  const { cidr, loadBalancers } = spec.external.ipv4;
  const ipv4 = loadBalancers?.[place.slot - 1] ?? formatIp(nthIp(network(cidr), offset("load-balancer", place)));
  const subnet = serverSubnet(spec, "load-balancer", place);
  return subnet === undefined ? { ipv4 } : { ipv4, ipv6: formatIp(nthIp(network(subnet), 1n)) };
}

/**
 * The server's own /64 in the external prefix. Without `firstSubnet`, the /64s are numbered by the same offsets as the
 * IPv4 addresses, and /64 number 0 belongs to the provider.
 */
export function serverSubnet({ external }: Spec, role: Role, place: Place): string | undefined {
  if (!external.ipv6) return undefined;
  const { prefix, firstSubnet } = external.ipv6;
  const first = FIRST["load-balancer"];
  const start = firstSubnet === undefined ? nthSubnet(network(prefix), 64, BigInt(first)) : network(firstSubnet);
  return formatNetwork(nthSubnet(start, 64, offset(role, place) - BigInt(first)));
}

export function network(text: string): Network {
  const parsed = parseNetwork(text);
  if (!parsed) throw new Error(`Invalid network address: ${text}`);
  return parsed;
}
