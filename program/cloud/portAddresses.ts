import * as openstack from "@pulumi/openstack";
import { errorMessage } from "../../core/base/format.ts";
import type { Change } from "../../core/diff/change.ts";
import { configKeyForAddressChange } from "../../core/tiers/balancer/diff/checkAddressConflicts.ts";
import { changesLoadBalancerAddresses } from "../../core/diff/transitions.ts";
import { networkContainsIp, parseIp } from "../../core/config/ip.ts";
import type { Problem } from "../../core/config/problems.ts";
import { parseNetworkOrThrow } from "../../core/plan/addresses.ts";
import { ipRangeContains } from "../../core/tiers/balancer/plan/addressPairs.ts";
import type { Plan, PlannedLoadBalancer } from "../../core/plan/plan.ts";
import type { CloudSession } from "../../clients/openstack/session.ts";
import { Neutron, type Subnet } from "../../clients/openstack/neutron.ts";
import { lookupOptions, providerErrorMessage } from "./provider.ts";

interface LoadBalancerAddressChange {
  node: PlannedLoadBalancer;
  /** The id of the load balancer's Neutron port on the external network. */
  portId: string;
  /** The load balancer's IP addresses in the Pulumi state. SSH uses one of them until the server is reconfigured. */
  deployedAddresses: string[];
  /** Earlier addresses that the server may still have, in addition to the deployed and planned ones. */
  formerAddresses: string[];
}

/** Returns a problem if a subnet in the stack file does not exist in Neutron, or has another IPv6 address mode. */
export async function checkSubnetExists(
  path: string,
  cidr: string,
  network: string,
  networkId: string,
  expectsSlaac = false,
): Promise<Problem | undefined> {
  try {
    const { ipv6AddressMode, ipv6RaMode } = await openstack.networking.getSubnet({ cidr, networkId }, lookupOptions);
    const isSlaac = [ipv6AddressMode, ipv6RaMode].some((mode) => mode === "slaac" || mode === "dhcpv6-stateless");
    if (isSlaac === expectsSlaac) return undefined;
    return {
      path: "external.ipv6.slaac",
      cause: `the subnet ${cidr} ${isSlaac ? "uses" : "does not use"} SLAAC`,
      hint: `set it to ${isSlaac}`,
    };
  } catch (error) {
    return {
      path,
      cause: `${cidr} is not a subnet of ${network}: ${providerErrorMessage(error)}`,
      hint: `use a subnet from \`openstack subnet list --network ${network}\``,
    };
  }
}

/**
 * Adds the new addresses and VIPs to the load balancers' Neutron ports, before anything changes on the servers. Pulumi
 * updates a port only once per run, and that update releases the old addresses. Addresses on a port that no server can
 * be using are released here.
 *
 * @param openSession logs in to the cloud; only called if an address changes
 * @returns a problem with Neutron's error if it refuses an address
 */
export async function addPortAddresses(
  plan: Pick<Plan, "external">,
  { kept, transitions }: Pick<Change, "kept" | "transitions">,
  openSession: () => Promise<CloudSession>,
): Promise<Problem[]> {
  const changes = kept.flatMap(({ planned: node, current }): LoadBalancerAddressChange[] => {
    const move = transitions[node.id];
    if (node.role !== "load-balancer" || current.externalPort === undefined || !changesLoadBalancerAddresses(move))
      return [];
    const formerAddresses = (move!.transition!.previousAddresses[node.id] ?? []).map(({ address }) => address);
    return [
      { node, portId: current.externalPort, deployedAddresses: current.addresses.external ?? [], formerAddresses },
    ];
  });
  if (changes.length === 0) return [];
  let change = changes[0]!;
  const rollbacks: (() => Promise<void>)[] = [];
  try {
    const neutron = new Neutron(await openSession());
    for (change of changes) rollbacks.unshift(await addAddressesToPort(neutron, change));
  } catch (error) {
    // If the rollback fails too, `ha-cluster verify` reports the leftover addresses.
    for (const undo of rollbacks) await undo().catch(() => undefined);
    return [
      {
        path: configKeyForAddressChange(
          Object.values(transitions[change.node.id]!.transition!.previousAddresses).flat()[0]!,
          plan,
        ),
        cause: `cannot add the new addresses to the port of ${change.node.id}: ${errorMessage(error)}`,
        hint: "use addresses that are free and belong to a subnet of the same network",
      },
    ];
  }
  return [];
}

/**
 * Adds a load balancer's new IP addresses and allowed address pairs to its Neutron port.
 *
 * @returns a function that reverts the change
 */
async function addAddressesToPort(
  neutron: Neutron,
  { node, portId: id, deployedAddresses, formerAddresses }: LoadBalancerAddressChange,
): Promise<() => Promise<void>> {
  const port = await neutron.getPort(id);
  const subnets = await neutron.listSubnets(port.network_id);
  const { ipv4, ipv6 } = node.external;
  const planned = [ipv4, ...(ipv6 === undefined ? [] : [ipv6])];
  const wanted = [...planned, ...deployedAddresses, ...formerAddresses];
  const keptIps = port.fixed_ips.filter(({ ip_address }) => wanted.includes(ip_address));
  // An interrupted run may have released addresses that the state still lists.
  const addedIps = [
    ...new Set([...planned, ...deployedAddresses.filter((each) => findSubnetId(each, subnets) !== undefined)]),
  ].filter((each) => !keptIps.some(({ ip_address }) => ip_address === each));
  // Drop the allowed address pairs that a planned CIDR range covers, because Neutron limits the pairs per port.
  const pairs = port.allowed_address_pairs.filter(
    ({ ip_address: pair }) => !node.externalPairs.some((each) => each !== pair && ipRangeContains(each, pair)),
  );
  const newPairs = node.externalPairs.filter((each) => !pairs.some(({ ip_address }) => ip_address === each));
  const isSlaacAddress = (address: string): boolean => node.macAddress !== undefined && address === ipv6;
  await neutron.updatePort(id, {
    fixed_ips: [
      ...keptIps,
      ...addedIps.map((each) => ({
        subnet_id: requireSubnetId(each, subnets),
        ...(!isSlaacAddress(each) && { ip_address: each }),
      })),
    ],
    allowed_address_pairs: [...pairs, ...newPairs.map((each) => ({ ip_address: each }))],
  });
  const { fixed_ips, allowed_address_pairs } = port;
  return () => neutron.updatePort(id, { fixed_ips, allowed_address_pairs });
}

function requireSubnetId(address: string, subnets: readonly Subnet[]): string {
  const found = findSubnetId(address, subnets);
  if (found === undefined) throw new Error(`no subnet of the network contains ${address}`);
  return found;
}

function findSubnetId(address: string, subnets: readonly Subnet[]): string | undefined {
  const ip = parseIp(address)!;
  return subnets.find(({ cidr }) => networkContainsIp(parseNetworkOrThrow(cidr), ip))?.id;
}
