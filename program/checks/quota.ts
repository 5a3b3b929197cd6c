import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import type { Change } from "../../core/diff/change.ts";
import { configKeyForFlavor, configKeyForServer } from "../../core/diff/checks/machines.ts";
import type { Deployed } from "../../core/state/deployed.ts";
import { firstProblemPerPath, type Problem } from "../../core/config/problems.ts";
import { internalSubnets } from "../../core/plan/addresses.ts";
import { listReservedVips } from "../../core/tiers/balancer/plan/addressPairs.ts";
import { listRuleSources, firewallZoneOf } from "../../core/plan/firewall.ts";
import type { Plan, PlannedServer } from "../../core/plan/plan.ts";
import { planServerGroups } from "../../core/plan/serverGroups.ts";
import type { CloudSession } from "../../clients/openstack/session.ts";
import { lookupOptions, providerErrorMessage } from "../cloud/provider.ts";
import { vipPortName } from "../../core/state/resources.ts";

/** The remaining amount and the limit of one quota. Both are `Infinity` if it is unlimited. */
interface QuotaHeadroom {
  remaining: number;
  limit: number;
}

interface FlavorSize {
  vcpus: number;
  /** The flavor's memory, in MiB. */
  ram: number;
}

/** Neutron adds two egress rules to each new security group. */
const DEFAULT_RULES_PER_GROUP = 2;

/**
 * Checks that the project's quotas cover the new resources. Otherwise Nova or Neutron would fail in the middle of the
 * run, and a first build would leave half a cluster.
 *
 * @param openSession logs in to the cloud; only called if a server or a part of the front network is to be created
 */
export async function checkQuotas(
  plan: Plan,
  deployed: Deployed,
  { created }: Pick<Change, "created">,
  openSession: () => Promise<CloudSession>,
): Promise<Problem[]> {
  const extendsFrontNetwork = Object.values(countNewFrontResources(plan, deployed)).some((count) => count > 0);
  if ((created.length === 0 && !extendsFrontNetwork) || plan.source === "existing") return [];
  const flavors = new Map<string, FlavorSize | string>();
  for (const name of new Set(created.map(({ flavor }) => flavor!))) flavors.set(name, await queryFlavorSize(name));
  const unknown = created.flatMap((node): Problem[] => {
    const reason = flavors.get(node.flavor!);
    if (typeof reason !== "string") return [];
    const cause = `flavor ${node.flavor!} was not found in this cloud: ${reason}`;
    return [{ path: configKeyForFlavor(node), cause, hint: "use a name from `openstack flavor list`" }];
  });
  if (unknown.length > 0) return firstProblemPerPath(unknown);
  try {
    return await compareWithQuotas(plan, deployed, created, flavors as Map<string, FlavorSize>, await openSession());
  } catch (error) {
    const reason = providerErrorMessage(error);
    await pulumi.log.warn(`Skipped the quota check, because the project's quotas cannot be read: ${reason}`);
    return [];
  }
}

/** Returns a problem for each Nova or Neutron quota that is too small. Also works outside a Pulumi run. */
export async function compareWithQuotas(
  plan: Plan,
  deployed: Deployed,
  created: readonly PlannedServer[],
  flavors: ReadonlyMap<string, FlavorSize>,
  session: CloudSession,
): Promise<Problem[]> {
  const sum = (of: keyof FlavorSize): number =>
    created.reduce((total, { flavor }) => total + flavors.get(flavor!)![of], 0);
  const servers = { instances: created.length, cores: sum("vcpus"), "MiB of memory": sum("ram") };
  const [nova, neutron] = await Promise.all([queryNovaQuotas(session), queryNeutronQuotas(session)]);
  return [
    ...findExceededQuotas({ ...servers, ...countNewServerGroups(plan, deployed) }, nova),
    ...findExceededQuotas(countNewNetworkResources(plan, deployed, created), neutron),
    ...checkServerGroupSizes(plan, created, nova["members of a server group"]!.limit),
  ];
}

export function findExceededQuotas(
  wanted: Record<string, number>,
  available: Record<string, QuotaHeadroom>,
): Problem[] {
  return Object.entries(wanted).flatMap(([resource, count]) => {
    const { remaining, limit } = available[resource] ?? { remaining: Infinity, limit: Infinity };
    if (count <= remaining) return [];
    return [
      {
        path: `(quota of ${resource})`,
        cause: `this change needs ${count} more, but the project has ${remaining} of ${limit} left`,
        hint: "ask the provider for a larger quota, or use fewer or smaller servers; `openstack quota show --usage` shows the current usage",
      },
    ];
  });
}

/** Checks Nova's limit on server group members. */
function checkServerGroupSizes(plan: Plan, created: readonly PlannedServer[], limit: number): Problem[] {
  return planServerGroups(plan).flatMap(({ members: nodes }) => {
    const newServer = created.find(({ id }) => nodes.some((node) => node.id === id));
    if (newServer === undefined || nodes.length <= limit) return [];
    return [
      {
        path: configKeyForServer(newServer),
        cause: `${nodes.length} servers would be in one server group, but the project's limit is ${limit} per group`,
        hint: "ask the provider for a larger quota `server-group-members`, or use fewer servers",
      },
    ];
  });
}

function countNewServerGroups(plan: Plan, { serverGroups }: Deployed): Record<string, number> {
  return { "server groups": planServerGroups(plan).length - Object.keys(serverGroups).length };
}

function countNewNetworkResources(
  plan: Plan,
  deployed: Deployed,
  created: readonly PlannedServer[],
): Record<string, number> {
  const servers = created.filter(({ id }) => !deployed.serversWithoutInstance.includes(id));
  const vips = listReservedVips(plan).filter(
    (address) => !deployed.vipReservationPortNames.includes(vipPortName(address)),
  );
  const ports =
    vips.length + servers.length + servers.filter(({ role }) => role === "load-balancer" || role === "host").length;
  const isFirst = deployed.customer === undefined;
  const addsInternalNetwork = isFirst && !plan.hosts;
  const isNew = (zone: string): boolean => {
    const zoneServers = [...plan.stores, ...(plan.storage?.servers ?? [])].filter(
      (node) => firewallZoneOf(node) === zone,
    );
    return isFirst || (zoneServers.length > 0 && zoneServers.every((node) => servers.includes(node)));
  };
  const zones = Object.entries(plan.firewall.cloudFlows).flatMap(([zone, flows]) => (isNew(zone) ? [flows!] : []));
  const rules = zones.flat().flatMap(listRuleSources);
  const { routers, subnets, floatingIps } = countNewFrontResources(plan, deployed);
  const networks = routers + (addsInternalNetwork ? 1 : 0);
  return {
    // The router has a port in each front subnet. OVN adds a metadata port to each network, even without DHCP, and
    // Neutron doesn't tell a project whether it uses OVN.
    ports: ports + subnets + networks + (isFirst && plan.internal.gateway !== undefined ? 1 : 0),
    networks,
    subnets: subnets + (addsInternalNetwork ? internalSubnets(plan.internal).length : 0),
    routers,
    "floating IPs": floatingIps,
    "security groups": zones.length,
    "security group rules": rules.length + DEFAULT_RULES_PER_GROUP * zones.length,
  };
}

function countNewFrontResources({ external, vips, loadBalancers, hosts = [] }: Plan, { routed }: Deployed) {
  if (!external.routed) return { routers: 0, subnets: 0, floatingIps: 0 };
  const addresses = [...vips, ...loadBalancers.map((node) => node.external)].map(({ ipv4 }) => ipv4!);
  addresses.push(...hosts.map(({ address }) => address));
  return {
    routers: routed ? 0 : 1,
    subnets: (routed?.cidr ? 0 : 1) + (external.ipv6 && !routed?.ipv6Prefix ? 1 : 0),
    floatingIps: addresses.filter((address) => routed?.floatingIps?.[address] === undefined).length,
  };
}

async function queryFlavorSize(name: string): Promise<FlavorSize | string> {
  try {
    const { vcpus = 0, ram = 0 } = await openstack.compute.getFlavor({ name }, lookupOptions);
    return { vcpus, ram };
  } catch (error) {
    return providerErrorMessage(error);
  }
}

async function queryNovaQuotas(session: CloudSession): Promise<Record<string, QuotaHeadroom>> {
  const { limits } = await session.read<{ limits: { absolute: Record<string, number> } }>("compute", "limits");
  const { absolute: all } = limits;
  return {
    instances: computeQuotaHeadroom(all["maxTotalInstances"], all["totalInstancesUsed"]),
    cores: computeQuotaHeadroom(all["maxTotalCores"], all["totalCoresUsed"]),
    "MiB of memory": computeQuotaHeadroom(all["maxTotalRAMSize"], all["totalRAMUsed"]),
    "server groups": computeQuotaHeadroom(all["maxServerGroups"], all["totalServerGroupsUsed"]),
    "members of a server group": computeQuotaHeadroom(all["maxServerGroupMembers"], 0),
  };
}

async function queryNeutronQuotas(session: CloudSession): Promise<Record<string, QuotaHeadroom>> {
  const path = `v2.0/quotas/${session.projectId ?? ""}/details.json`;
  const { quota } = await session.read<{ quota: Record<string, { limit: number; used: number; reserved: number }> }>(
    "network",
    path,
  );
  const of = (resource: string): QuotaHeadroom =>
    computeQuotaHeadroom(quota[resource]?.limit, (quota[resource]?.used ?? 0) + (quota[resource]?.reserved ?? 0));
  return {
    ports: of("port"),
    networks: of("network"),
    subnets: of("subnet"),
    routers: of("router"),
    "floating IPs": of("floatingip"),
    "security groups": of("security_group"),
    "security group rules": of("security_group_rule"),
  };
}

/** Nova, Neutron and Cinder all report an unlimited quota as -1. */
export function computeQuotaHeadroom(limit = -1, used = 0): QuotaHeadroom {
  return limit < 0 ? { remaining: Infinity, limit: Infinity } : { remaining: Math.max(limit - used, 0), limit };
}
