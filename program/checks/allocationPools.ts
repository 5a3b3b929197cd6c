import * as openstack from "@pulumi/openstack";
import { parseSpan } from "../../core/config/ip";
import type { Problem } from "../../core/config/problems";
import type { Plan } from "../../core/plan/plan";

/**
 * Ranges for VIPs out of which Neutron gives addresses to whoever asks for any. No reason to refuse: those that the cluster
 * uses are held by its ports. Nothing where Neutron can't be asked, which is said elsewhere.
 */
export async function warnAllocationPoolOverlap({ source, external }: Plan): Promise<Problem[]> {
  if (source === "existing") return [];
  const pools = await poolsOf(external).catch(() => []);
  return external.vipRanges.flatMap((range) =>
    pools
      .filter((pool) => cross(range, pool))
      .map((pool) => ({
        path: "external.vipRanges",
        cause: `${range} crosses the subnet's allocation pool ${pool}: Neutron may give others those of its addresses that this cluster does not hold`,
        mend: "have the provider take it out of the pool (`openstack subnet set --no-allocation-pool --allocation-pool start=…,end=…`)",
      })),
  );
}

/** Each as `first-last`. */
async function poolsOf({ network: name, ipv4, ipv6 }: Plan["external"]): Promise<string[]> {
  const { id: networkId } = await openstack.networking.getNetwork({ name });
  const cidrs = [ipv4.cidr, ipv6?.prefix ?? []].flat();
  const subnets = await Promise.all(cidrs.map((cidr) => openstack.networking.getSubnet({ cidr, networkId })));
  return subnets.flatMap(({ allocationPools }) => allocationPools.map(({ start, end }) => `${start}-${end}`));
}

function cross(one: string, other: string): boolean {
  const [a, b] = [parseSpan(one)!, parseSpan(other)!];
  return a.family === b.family && a.first <= b.last && b.first <= a.last;
}
