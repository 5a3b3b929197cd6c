import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import type { Change } from "../../core/diff/change";
import { flavorOf, pathOf } from "../../core/diff/checks/machines";
import { type Deployed, vipPort } from "../../core/diff/deployed";
import { firstOfEach, type Problem } from "../../core/config/problems";
import { internalSubnets } from "../../core/plan/addresses";
import { sendersOf, zoneOf } from "../../core/plan/firewall";
import type { Plan, PlannedServer } from "../../core/plan/plan";
import type { CloudSession } from "../../clients/openstack/session";
import { whyOf } from "../cloud/providerError";

/** Of one kind of thing, how many more the project may have, and what it is of; `Infinity` where there is no end. */
interface Left {
  left: number;
  limit: number;
}

interface Flavor {
  vcpus: number;
  /** MiB. */
  ram: number;
}

/** Neutron makes two rules by itself in each new group, which let everything out. */
const RULES_OF_GROUP = 2;

/**
 * What the project's quotas have no room for. Nova and Neutron would say it in the middle of a run, Nova of a server that it has
 * made already; and a first build that stops there has made half a cluster.
 *
 * @param open logs in to the cloud, if anything is to be made
 */
export async function beyondQuota(
  plan: Plan,
  deployed: Deployed,
  { created }: Pick<Change, "created">,
  open: () => Promise<CloudSession>,
): Promise<Problem[]> {
  if (created.length === 0 || plan.source === "existing") return [];
  const flavors = new Map<string, Flavor | string>();
  for (const name of new Set(created.map(({ flavor }) => flavor!))) flavors.set(name, await flavorCalled(name));
  const unknown = created.flatMap((node): Problem[] => {
    const why = flavors.get(node.flavor!);
    if (typeof why !== "string") return [];
    const cause = `${node.flavor!} is no flavor of this cloud: ${why}`;
    return [{ path: flavorOf(node), cause, mend: "`openstack flavor list` shows them" }];
  });
  if (unknown.length > 0) return firstOfEach(unknown);
  const sum = (of: keyof Flavor): number =>
    created.reduce((total, { flavor }) => total + (flavors.get(flavor!) as Flavor)[of], 0);
  const servers = { instances: created.length, cores: sum("vcpus"), "MiB of memory": sum("ram") };
  try {
    const session = await open();
    const [nova, neutron] = await Promise.all([novaLeft(session), neutronLeft(session)]);
    return [
      ...tooMany({ ...servers, ...groupsOf(plan, deployed) }, nova),
      ...tooMany(networkOf(plan, deployed, created), neutron),
      ...fullGroups(plan, created, nova["members of a server group"]!.limit),
    ];
  } catch (error) {
    const why = whyOf(error);
    await pulumi.log.warn(`nobody knows whether the project's quotas have room, as they can't be asked for: ${why}`);
    return [];
  }
}

function tooMany(wanted: Record<string, number>, has: Record<string, Left>): Problem[] {
  return Object.entries(wanted).flatMap(([what, count]) => {
    const { left, limit } = has[what] ?? { left: Infinity, limit: Infinity };
    if (count <= left) return [];
    return [
      {
        path: `(quota of ${what})`,
        cause: `${count} are to come, and the project may have ${left} more of its ${limit}`,
        mend: "ask the provider for more, or write fewer or smaller servers; `openstack quota show --usage` tells what is used",
      },
    ];
  });
}

/** One server group has all servers of a role, and Nova counts its members. */
function fullGroups(plan: Plan, created: readonly PlannedServer[], limit: number): Problem[] {
  const roles = [plan.loadBalancers, plan.databases, plan.stores, plan.appServers];
  return roles.flatMap((nodes) => {
    const comes = created.find(({ role }) => role === nodes[0]?.role);
    if (comes === undefined || nodes.length <= limit) return [];
    return [
      {
        path: pathOf(comes),
        cause: `${nodes.length} servers would be in one server group, and the project may have ${limit} in each`,
        mend: "ask the provider for a larger quota `server-group-members`, or write fewer servers",
      },
    ];
  });
}

function groupsOf({ stores }: Plan, { serverGroups }: Deployed): Record<string, number> {
  return { "server groups": (stores.length > 0 ? 4 : 3) - Object.keys(serverGroups).length };
}

function networkOf(plan: Plan, deployed: Deployed, created: readonly PlannedServer[]): Record<string, number> {
  const servers = created.filter(({ id }) => !deployed.traces.includes(id));
  const vips = (plan.external.reserveVips ? plan.vips : [])
    .flatMap(({ ipv4, ipv6 }) => [ipv4, ipv6])
    .filter((address) => address !== undefined && !deployed.reserved.includes(vipPort(address)));
  const ports = vips.length + servers.reduce((sum, { role }) => sum + (role === "load-balancer" ? 2 : 1), 0);
  const isFirst = deployed.customer === undefined;
  const isNew = (zone: string): boolean => {
    const there = plan.stores.filter((node) => zoneOf(node) === zone);
    return isFirst || (there.length > 0 && there.every((node) => servers.includes(node)));
  };
  const zones = Object.entries(plan.firewall.cloudFlows).flatMap(([zone, flows]) => (isNew(zone) ? [flows] : []));
  const rules = zones.flat().flatMap(sendersOf);
  return {
    ports,
    ...(isFirst && { networks: 1, subnets: internalSubnets(plan.internal).length }),
    "security groups": zones.length,
    "security group rules": rules.length + RULES_OF_GROUP * zones.length,
  };
}

async function flavorCalled(name: string): Promise<Flavor | string> {
  try {
    const { vcpus = 0, ram = 0 } = await openstack.compute.getFlavor({ name });
    return { vcpus, ram };
  } catch (error) {
    return whyOf(error);
  }
}

async function novaLeft(session: CloudSession): Promise<Record<string, Left>> {
  const { limits } = await session.read<{ limits: { absolute: Record<string, number> } }>("compute", "limits");
  const { absolute: all } = limits;
  return {
    instances: left(all["maxTotalInstances"], all["totalInstancesUsed"]),
    cores: left(all["maxTotalCores"], all["totalCoresUsed"]),
    "MiB of memory": left(all["maxTotalRAMSize"], all["totalRAMUsed"]),
    "server groups": left(all["maxServerGroups"], all["totalServerGroupsUsed"]),
    "members of a server group": left(all["maxServerGroupMembers"], 0),
  };
}

async function neutronLeft(session: CloudSession): Promise<Record<string, Left>> {
  const path = `v2.0/quotas/${session.projectId ?? ""}/details.json`;
  const { quota } = await session.read<{ quota: Record<string, { limit: number; used: number; reserved: number }> }>(
    "network",
    path,
  );
  const of = (what: string): Left => left(quota[what]?.limit, (quota[what]?.used ?? 0) + (quota[what]?.reserved ?? 0));
  return {
    ports: of("port"),
    networks: of("network"),
    subnets: of("subnet"),
    "security groups": of("security_group"),
    "security group rules": of("security_group_rule"),
  };
}

/** Both say -1 for no end. */
function left(limit = -1, used = 0): Left {
  return limit < 0 ? { left: Infinity, limit: Infinity } : { left: Math.max(limit - used, 0), limit };
}
