import { databaseFrontendRule } from "../../../plan/firewall.ts";
import { type Bind, type Frontend, isDatabaseFrontend } from "./haproxy.ts";
import type { MonitoredNetwork } from "./monitoredNetworks.ts";
import type { InterfaceAddress, Plan, PlannedLoadBalancer } from "../../../plan/plan.ts";
import { planConnectionRelay } from "./relay.ts";
import type { VrrpInstance } from "./vrrp.ts";
import { databasePortsOf } from "../../database/engines.ts";
import { isStoreHaproxySection } from "../../store/stores.ts";

/** The settings that identify a VRRP instance's adverts to its peers. */
export interface VrrpAdvertOverride {
  routerId: number;
  addresses: string[];
  transport: VrrpInstance["transport"];
}

/**
 * Temporary load balancer settings for a two-step rollout, such as old addresses and ports. The load balancers keep
 * these settings until all other servers have the new configuration.
 */
export interface RolloutOverrides {
  /** Previous database endpoints that applications may still use. */
  endpoints: Bind[];
  /**
   * Previous database read endpoints that applications may still use while the read port is changed, removed or added.
   * haproxy routes them to the database's writer node.
   */
  readers?: Bind[];
  /** Previous internal VIPs that servers may still use as their gateway. */
  gateways: string[];
  /** Temporary VRRP advertisement settings, by VRRP instance name. Unlisted instances use their planned settings. */
  adverts: Record<string, VrrpAdvertOverride>;
  /** The old port of each application server that has not moved to its new port yet, keyed by IP address. */
  ports: Record<string, number>;
  /** The old external IP addresses that each load balancer keeps in addition to its new ones, keyed by server id. */
  previousAddresses: Record<string, InterfaceAddress[]>;
}

/** Returns the plan and one of its load balancers with the temporary rollout settings applied. */
export function applyRolloutOverrides(
  plan: Plan,
  node: PlannedLoadBalancer,
  { endpoints: writers, readers = [], gateways, adverts, ports, previousAddresses }: RolloutOverrides,
): { plan: Plan; node: PlannedLoadBalancer } {
  const { firewall, database } = plan;
  const endpoints = [...writers, ...readers];
  const flows = { ...firewall.flows };
  for (const port of new Set(endpoints.map((each) => each.port))) {
    if (!databasePortsOf(database!).includes(port))
      flows["lb-internal"] = [...flows["lb-internal"], databaseFrontendRule(port, firewall.masquerade)];
  }
  const retainedVips = [...new Set([...gateways, ...endpoints.map(({ address }) => address)])];
  const formerBinds = (frontend: Frontend): Bind[] => {
    if (isDatabaseFrontend(frontend)) return endpoints;
    const vips = isStoreHaproxySection(frontend.name)
      ? retainedVips.filter((address) => address !== plan.internal.vip)
      : [];
    return vips.map((address) => ({ ...frontend.binds[0]!, address }));
  };
  const haproxy = {
    ...node.haproxy,
    frontends: node.haproxy.frontends.map((frontend) => ({
      ...frontend,
      binds: [...frontend.binds, ...formerBinds(frontend)],
    })),
    backends: node.haproxy.backends.map((backend) => ({
      ...backend,
      servers: backend.servers.map((each) => ({ ...each, port: ports[each.address] ?? each.port })),
    })),
  };
  return {
    plan: { ...plan, firewall: { ...firewall, flows } },
    node: {
      ...node,
      haproxy,
      previousAddresses: previousAddresses[node.id] ?? [],
      networks: [...node.networks, ...previousMonitoredNetworks(node.id, previousAddresses)],
      relay: planConnectionRelay(node, plan.loadBalancers, haproxy),
      syncGroup: {
        ...node.syncGroup,
        instances: node.syncGroup.instances.map((instance) =>
          withAdvertSettings(instance, adverts[instance.name], instance.name === "INTERN" ? retainedVips : []),
        ),
      },
    },
  };
}

/**
 * The ping targets for a load balancer's old addresses during an address change. These networks have the same names as
 * the planned ones, and a network counts as up if a peer answers on either. This is needed because the first load
 * balancer to move has no peers on the new addresses yet.
 */
function previousMonitoredNetworks(
  id: string,
  previousAddresses: RolloutOverrides["previousAddresses"],
): MonitoredNetwork[] {
  const isIpv6 = (address: string): boolean => address.includes(":");
  return (previousAddresses[id] ?? []).map(({ address: source }) => ({
    name: isIpv6(source) ? "external-ipv6" : "external-ipv4",
    source,
    peers: Object.entries(previousAddresses)
      .flatMap(([peer, own]) => (peer === id ? [] : own.map(({ address }) => address)))
      .filter((address) => isIpv6(address) === isIpv6(source))
      .sort(),
  }));
}

/**
 * Returns the VRRP instance with the temporary advertisement settings of a two-step rollout.
 *
 * @param extraAddresses addresses that the instance holds in addition to the planned ones
 */
function withAdvertSettings(
  instance: VrrpInstance,
  advert: VrrpAdvertOverride | undefined,
  extraAddresses: readonly string[],
): VrrpInstance {
  const { virtualAddress: own, additionalAddresses, excludedAddresses } = instance;
  const planned = [own, ...additionalAddresses, ...excludedAddresses].map(({ address }) => address);
  const advertised = advert?.addresses ?? [own, ...additionalAddresses].map(({ address }) => address);
  const vip = (address: string): VrrpInstance["virtualAddress"] => ({ ...own, address });
  const [first, ...others] = advertised;
  return {
    ...instance,
    routerId: advert?.routerId ?? instance.routerId,
    transport: advert?.transport ?? instance.transport,
    virtualAddress: vip(first!),
    additionalAddresses: others.map(vip),
    excludedAddresses: [...new Set([...planned, ...extraAddresses])]
      .filter((address) => !advertised.includes(address))
      .map(vip),
  };
}
