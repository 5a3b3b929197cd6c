import type { Backend } from "./haproxy.ts";
import type { MonitoredNetwork } from "./monitoredNetworks.ts";
import type { Plan, PlannedLoadBalancer } from "../../../plan/plan.ts";
import { ownsServers } from "../../../base/machineSources.ts";

/** What the resident checker of a load balancer watches, besides its networks; see checker.pl. */
export interface CheckerPlan {
  /** `lagSeconds` is how much later than one load balancer another may see a server fail or recover. */
  backends: { name: string; lagSeconds: number }[];
  /** The service ports that the load balancers test on each other. */
  ports: { network: MonitoredNetwork["name"]; port: number }[];
  /** One internal server in each datacenter. Pinging them shows which end of a bad path is at fault. */
  servers: string[];
  /** The IPv4 VIP from which a master pings the gateway, to find another master. */
  vip?: string;
  /** Whether the load balancer must route for the internal network. An existing host may or may not. */
  mustForward: boolean;
}

/** A firewall fault rarely affects only a later port, and each port costs a connection to each peer. */
const MAX_PORTS_PER_NETWORK = 4;

/** Returns undefined if the cluster's keepalived is too old to use a checker. */
export function planChecker(plan: Plan, { syncGroup, haproxy }: PlannedLoadBalancer): CheckerPlan | undefined {
  if (syncGroup.files.length === 0) return undefined;
  const binds = haproxy.frontends.flatMap((frontend) => frontend.binds);
  const ports = syncGroup.instances.flatMap(({ name, virtualAddress, additionalAddresses, excludedAddresses }) => {
    const vips = [virtualAddress, ...additionalAddresses, ...excludedAddresses].map(({ address }) => address);
    const network = ({ EXTERN: "external-ipv4", EXTERN6: "external-ipv6", INTERN: "internal" } as const)[name];
    const used = new Set(binds.filter(({ address }) => vips.includes(address)).map(({ port }) => port));
    return [...used]
      .sort((a, b) => a - b)
      .slice(0, MAX_PORTS_PER_NETWORK)
      .map((port) => ({ network, port }));
  });
  const serverByDatacenter = new Map(
    [...plan.appServers, ...plan.databases].map(({ datacenter, internal }) => [datacenter, internal]),
  );
  const vip = syncGroup.instances.find(({ name }) => name === "EXTERN")?.virtualAddress.address;
  return {
    backends: omitLocalBackends(plan, haproxy.backends)
      .filter(({ check, servers }) => check.kind !== "none" && servers.length > 0)
      .map(({ name, check }) => ({ name, lagSeconds: computeLagSeconds(check, haproxy.timers) })),
    ports,
    servers: [...serverByDatacenter.values()].sort(),
    ...(vip !== undefined && { vip }),
    mustForward: ownsServers(plan),
  };
}

/**
 * Omits the backends whose cloud servers are all in one datacenter, unless the cluster has no other application. If that
 * datacenter is cut off, they would count in its favor, and the side with the database would give up the VIPs.
 */
function omitLocalBackends({ appServers }: Plan, backends: readonly Backend[]): readonly Backend[] {
  const datacenters = new Map(appServers.flatMap((each) => (each.host ? [] : [[each.hostname, each.datacenter]])));
  const countDatacenters = ({ servers }: Backend): number =>
    new Set(servers.flatMap(({ name }) => datacenters.get(name) ?? [])).size;
  return backends.some((each) => countDatacenters(each) > 1)
    ? backends.filter((each) => countDatacenters(each) !== 1)
    : backends;
}

/** The health checks of two load balancers are up to one check apart, and a checker reads them once a second. */
function computeLagSeconds(check: Backend["check"], timers: { inter: number; check: number }): number {
  const interval = ("interval" in check ? check.interval : undefined) ?? timers.inter;
  const timeout = ("timeout" in check ? check.timeout : undefined) ?? timers.check;
  return interval + timeout + 1;
}
