import { listServers, type Plan, type PlannedServer } from "./plan.ts";

/** A Nova server group, which keeps its members on different hypervisors. */
export interface PlannedServerGroup {
  name: string;
  /** With `soft-anti-affinity`, members share a hypervisor if no other has capacity. */
  policy: "anti-affinity" | "soft-anti-affinity";
  members: PlannedServer[];
}

/**
 * Plans the Nova server groups. If datacenters share an availability zone, servers that vote in the same quorum, such
 * as database nodes, get strict anti-affinity. Otherwise one hypervisor failure could stop a majority of them.
 */
export function planServerGroups(plan: Plan): PlannedServerGroup[] {
  if (plan.hosts) return [{ name: "host", policy: "anti-affinity", members: plan.hosts }];
  const { loadBalancers, databases, witness, stores, storage, appServers } = plan;
  const countDistinct = (key: "datacenter" | "availabilityZone"): number =>
    new Set(listServers(plan).map((server) => server[key])).size;
  const sharesZone = countDistinct("availabilityZone") < countDistinct("datacenter");
  const policy = sharesZone ? "anti-affinity" : "soft-anti-affinity";
  const storeGroupName = ({ store }: { store: string }): string => (sharesZone ? `store-${store}` : "store");
  const storeGroups = [...new Set(stores.map(storeGroupName))].map((name): PlannedServerGroup => ({
    name,
    policy,
    members: stores.filter((server) => storeGroupName(server) === name),
  }));
  return [
    { name: "load-balancer", policy: "anti-affinity", members: loadBalancers },
    { name: "database", policy: "anti-affinity", members: sharesZone && witness ? [...databases, witness] : databases },
    ...storeGroups,
    ...(storage ? [{ name: "storage", policy, members: storage.servers } as const] : []),
    { name: "app-server", policy: "soft-anti-affinity", members: appServers },
  ];
}
