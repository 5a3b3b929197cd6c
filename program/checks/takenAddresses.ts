import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import { parseAddressRange } from "../../core/config/ip.ts";
import type { Problem } from "../../core/config/problems.ts";
import type { MatchedServers } from "../../core/diff/matched.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { Deployed } from "../../core/state/deployed.ts";
import { vipPortName } from "../../core/state/resources.ts";
import { lookupOptions, providerErrorMessage } from "../cloud/provider.ts";

export interface NewExternalAddress {
  path: string;
  address: string;
  /**
   * The Nova ID of the load balancer that is to get the IP address, if that server exists. After an interrupted `pulumi
   * up`, the server may already have the address.
   */
  machine?: string;
}

/** Lists the new addresses to request on the provider's network. SLAAC addresses cannot be requested. */
export function newExternalAddresses(
  plan: Plan,
  { vipReservationPortNames: reserved, serversWithoutInstance: traces }: Deployed,
  { created, kept }: Pick<MatchedServers, "created" | "kept">,
): NewExternalAddress[] {
  if (plan.external.routed) return [];
  const vips = plan.vips.flatMap(({ name, ...vip }) =>
    (["ipv4", "ipv6"] as const).flatMap((family): NewExternalAddress[] => {
      const address = vip[family];
      return address === undefined || reserved.includes(vipPortName(address))
        ? []
        : [{ path: `vips.${name}.${family}`, address }];
    }),
  );
  const balancers = [
    ...created.filter(({ id }) => !traces.includes(id)).map((node) => ({ node, has: [] as string[] })),
    ...kept.map(({ planned: node, current }) => ({
      node,
      has: current.addresses.external ?? [],
      machine: current.machine,
    })),
  ];
  const balancerAddresses = balancers.flatMap(({ node, has: assigned, ...owner }): NewExternalAddress[] => {
    if (node.role !== "load-balancer") return [];
    const { ipv4, ipv6 } = node.external;
    const all: NewExternalAddress[] = [
      { path: "external.ipv4.loadBalancers", address: ipv4, ...owner },
      ...(ipv6 === undefined ? [] : [{ path: "external.ipv6.firstSubnet", address: ipv6, ...owner }]),
    ];
    return all.filter(({ address }) => !assigned.includes(address));
  });
  return [...(plan.external.reserveVips ? vips : []), ...balancerAddresses].filter(
    ({ address }) => !(plan.external.ipv6?.slaac && address.includes(":")),
  );
}

/**
 * Finds new IP addresses that a Neutron port visible to this cloud user already holds. `probeAddresses` covers other
 * projects' ports.
 */
export async function checkTakenAddresses(
  plan: Plan,
  deployed: Deployed,
  matched: Pick<MatchedServers, "created" | "kept">,
): Promise<Problem[]> {
  if (plan.source === "existing") return [];
  const addresses = newExternalAddresses(plan, deployed, matched);
  if (addresses.length === 0) return [];
  try {
    const networkId =
      deployed.externalNetwork ??
      (await openstack.networking.getNetwork({ name: plan.external.network }, lookupOptions)).id;
    const problems = await Promise.all(addresses.map((each) => checkAddressIsFree(each, networkId)));
    return problems.flatMap((each) => each ?? []);
  } catch (error) {
    const reason = providerErrorMessage(error);
    await pulumi.log.warn(
      `Could not check whether the new addresses are free, because querying Neutron failed: ${reason}`,
    );
    return [];
  }
}

async function checkAddressIsFree(
  { path, address, machine }: NewExternalAddress,
  networkId: string,
): Promise<Problem | undefined> {
  const { ids } = await openstack.networking.getPortIds({ networkId, fixedIp: address }, lookupOptions);
  if (ids[0] === undefined) return undefined;
  const { id, name, deviceId } = await openstack.networking.getPort({ portId: ids[0], networkId }, lookupOptions);
  const port = `port ${name === undefined || name === "" ? id : `${name} (${id})`}`;
  if (deviceId !== undefined && deviceId === machine) return undefined;
  if (deviceId !== undefined && deviceId !== "")
    return { path, cause: `${address} is taken by ${port} of device ${deviceId}`, hint: "use a free address" };
  return {
    path,
    cause: `${address} is taken by ${port}, which is not attached to a server`,
    hint: `if an interrupted run of this stack created the port, run \`ha-cluster recover run\`. If the port only reserves the address for this cluster, which creates its own, run \`openstack port delete ${id}\`. Otherwise use a free address`,
  };
}

/**
 * Warns about VIP ranges that overlap a Neutron allocation pool. It is only a warning, because Neutron ports reserve
 * the VIPs in use. Returns nothing if Neutron cannot be queried, which another check reports.
 */
export async function warnAllocationPoolOverlap({ source, external }: Plan): Promise<Problem[]> {
  if (source === "existing") return [];
  const pools = await listAllocationPools(external).catch(() => []);
  return external.vipRanges.flatMap((range) =>
    pools
      .filter((pool) => rangesOverlap(range, pool))
      .map((pool) => ({
        path: "external.vipRanges",
        cause: `${range} overlaps the subnet's allocation pool ${pool}, so Neutron may allocate the range's unused addresses to other servers`,
        hint: "ask the provider to remove the range from the pool (`openstack subnet set --no-allocation-pool --allocation-pool start=…,end=…`)",
      })),
  );
}

/** Returns each allocation pool as `first-last`. */
async function listAllocationPools({ network: name, ipv4, ipv6 }: Plan["external"]): Promise<string[]> {
  const { id: networkId } = await openstack.networking.getNetwork({ name }, lookupOptions);
  const cidrs = [ipv4.cidr, ipv6 && !ipv6.slaac ? ipv6.prefix : []].flat();
  const subnets = await Promise.all(
    cidrs.map((cidr) => openstack.networking.getSubnet({ cidr, networkId }, lookupOptions)),
  );
  return subnets.flatMap(({ allocationPools }) => allocationPools.map(({ start, end }) => `${start}-${end}`));
}

function rangesOverlap(one: string, other: string): boolean {
  const [a, b] = [parseAddressRange(one)!, parseAddressRange(other)!];
  return a.family === b.family && a.first <= b.last && b.first <= a.last;
}
