import * as openstack from "@pulumi/openstack";
import { parseAddressRange } from "../../core/config/ip.ts";
import type { Problem } from "../../core/config/problems.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { lookupOptions } from "../cloud/lookupOptions.ts";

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
