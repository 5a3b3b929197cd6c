import type { InterfaceAddress, Plan, PlannedLoadBalancer, PlannedServer } from "../plan/plan.ts";
import { applyRolloutOverrides, type RolloutOverrides } from "../tiers/balancer/plan/transition.ts";
import type { Bind } from "../tiers/balancer/plan/haproxy.ts";
import { type BackendTransition, withTransitionalBackends } from "../tiers/balancer/diff/backendTransition.ts";
import { renderTemporaryAppBundle } from "../tiers/app/state/temporaryAppBundle.ts";
import { requireDatabaseCluster } from "../tiers/database/cluster.ts";
import {
  pickOverridableVrrpSettings,
  type VrrpSettingsByInstance,
  getDeployedVrrpSettings,
  getPlannedVrrpSettings,
  findCompatibleVrrpSettings,
} from "../tiers/balancer/diff/adverts.ts";
import {
  findOldDatabaseEndpoints,
  formatEndpoint,
  findOldReadEndpoints,
  plannedReadEndpoint,
} from "../tiers/database/diff/endpoints.ts";
import type { Deployed } from "../state/deployed.ts";
import { listPossiblyDeployedConfigs } from "../state/listPossiblyDeployedConfigs.ts";
import { mapDeployedServers, type PlannedAndDeployedServer } from "./matched.ts";
import type { SampleAppFiles } from "../tiers/app/samples.ts";
import { bundleFiles } from "../push/render/bundle.ts";
import { internalGatewayOf } from "../plan/addresses.ts";
import { renderServerFiles } from "../push/render/serverFiles.ts";
import { ServerConfig } from "../state/ServerFiles.ts";
import { type OneTimeStep, planOneTimeStep } from "./oneTimeStep.ts";

/**
 * A server's transitional configuration. It is needed when two sides must agree on a setting but are updated one server
 * at a time: application ports, database endpoints, the gateway, VRRP settings and load balancer
 * addresses.
 *
 * First the load balancers support both the old and the new value. Then the servers behind them are updated, with
 * applications also answering on their old port. Finally every server gets its planned configuration.
 */
export interface TemporaryServerConfig extends OneTimeStep {
  /** An application server's old TCP ports, to which the load balancers may still connect. Empty for other roles. */
  previousPorts: number[];
  /** The files of an application server's last completed push. Absent for other roles. */
  deployedBundle?: string | undefined;
  /** The old settings that a load balancer keeps supporting during the rollout. Absent for other roles. */
  transition?: RolloutOverrides;
  /** Whether the server has yet to receive the final configuration that replaces the temporary one. */
  open: boolean;
}

/** The ports, addresses, limits and VRRP settings that may currently be in effect, collected from all servers. */
interface DeployedConnectionSettings {
  /** The endpoints to which the load balancers connect. */
  backendServers: Bind[];
  /** Database endpoints in use that differ from the planned one. */
  oldDatabaseEndpoints: Bind[];
  oldDatabaseReadEndpoints: Bind[] | undefined;
  gateways: string[];
  /** The TCP port on which each application answers now, by IP address, if it may not use the planned port yet. */
  appPortsByAddress: Record<string, number>;
  adverts: VrrpSettingsByInstance[];
  /** The old addresses that each load balancer may still have, by ID. Empty if no load balancer has any. */
  previousAddresses: Record<string, InterfaceAddress[]>;
}

/** Plans the temporary configuration that each deployed server needs for a two-step rollout, by server ID. */
export function planTemporaryConfigs(
  plan: Plan,
  kept: readonly PlannedAndDeployedServer[],
  deployed: Deployed,
): Record<string, TemporaryServerConfig> {
  const found = collectConnectionSettings(plan, kept, deployed);
  return mapDeployedServers(kept, ({ planned, current }) => {
    const configs = listPossiblyDeployedConfigs(current, deployed);
    const { why, ...settings } = planTemporaryServerConfig(planned, configs, plan, found);
    const step = planOneTimeStep(why.join(", "), current.labels.between);
    const own = planned.role === "app-server" && { deployedBundle: deployed.configs[planned.id]?.bundle };
    return step && { ...settings, ...own, ...step, open: step.isDue || planned.id in deployed.temporaryConfigs };
  });
}

function collectConnectionSettings(
  plan: Plan,
  kept: readonly PlannedAndDeployedServer[],
  deployed: Deployed,
): DeployedConnectionSettings {
  const [balancers, others] = [true, false].map((isBalancer) =>
    kept
      .filter(({ planned }) => (planned.role === "load-balancer") === isBalancer)
      .flatMap(({ current }) => listPossiblyDeployedConfigs(current, deployed)),
  ) as [ServerConfig[], ServerConfig[]];
  return {
    backendServers: balancers.flatMap(({ backends }) => backends.flatMap(({ servers }) => servers)),
    oldDatabaseEndpoints: findOldDatabaseEndpoints(others, plan),
    oldDatabaseReadEndpoints: findOldReadEndpoints(others, plan),
    gateways: findOldGateways(others, plan),
    appPortsByAddress: Object.fromEntries(
      kept.flatMap(({ planned, current }): [string, number][] => {
        if (planned.role !== "app-server") return [];
        const [first = [], ...rest] = listPossiblyDeployedConfigs(current, deployed).map(({ appPorts }) => appPorts);
        const listeningPorts = first.filter((port) => rest.every((each) => each.includes(port)));
        const [port] = listeningPorts;
        return port === undefined || listeningPorts.includes(planned.port) ? [] : [[planned.internal, port]];
      }),
    ),
    adverts: balancers.map(getDeployedVrrpSettings),
    previousAddresses: findOldAddresses(kept, deployed),
  };
}

/** The old external addresses of each load balancer, in the address families that it keeps. */
function findOldAddresses(
  kept: readonly PlannedAndDeployedServer[],
  deployed: Deployed,
): DeployedConnectionSettings["previousAddresses"] {
  const found = mapDeployedServers(kept, ({ planned, current }) => {
    if (planned.role !== "load-balancer") return undefined;
    const { ipv4, ipv6 } = planned.external;
    const own = listPossiblyDeployedConfigs(current, deployed)
      .flatMap(({ addresses }) => addresses.filter(({ device }) => device === planned.externalInterface))
      .filter(({ address }) => ![ipv4, ipv6].includes(address) && (ipv6 !== undefined || !address.includes(":")));
    return [...new Map(own.map(({ address, prefixLength }) => [address, { address, prefixLength }])).values()];
  });
  return Object.values(found).flat().length > 0 ? found : {};
}

/** Plans one server's temporary configuration. `why` lists the reasons, and is empty if the server needs none. */
function planTemporaryServerConfig(
  node: PlannedServer,
  configs: readonly ServerConfig[],
  plan: Plan,
  {
    backendServers,
    oldDatabaseEndpoints: endpoints,
    oldDatabaseReadEndpoints: readers,
    gateways,
    appPortsByAddress: ports,
    adverts: currentAdverts,
    previousAddresses,
  }: DeployedConnectionSettings,
): Pick<TemporaryServerConfig, "previousPorts" | "transition"> & { why: string[] } {
  const planned = plannedReadEndpoint(plan);
  if (node.role === "load-balancer") {
    const adverts = planTemporaryVrrpSettings(node, currentAdverts);
    const why = [
      ...endpoints.map(({ address, port }) => `the database also at ${address}:${port}`),
      ...(readers
        ? [
            `readers at ${[...(planned ? [planned] : []), ...readers].map(formatEndpoint).join(" and ") || formatEndpoint(requireDatabaseCluster(plan))}`,
          ]
        : []),
      ...gateways.map((each) => `${each} also a gateway`),
      ...(Object.keys(adverts).length > 0 ? [`${Object.keys(adverts).join(" and ")} as before`] : []),
      ...describeAddressChange(node.id, previousAddresses),
    ];
    const transition = {
      endpoints,
      ...(readers && { readers }),
      gateways,
      adverts,
      ports,
      previousAddresses,
    };
    return { previousPorts: [], transition, why };
  }
  const gateway = findOldGateways(configs, plan).map((each) => `gateway ${each} to ${plan.internal.vip}`);
  if (node.role !== "app-server") return { previousPorts: [], why: gateway };
  const previousPorts = [
    ...new Set(backendServers.filter(({ address }) => address === node.internal).map(({ port }) => port)),
  ]
    .filter((port) => port !== node.port)
    .sort((a, b) => a - b);
  const why = [
    ...gateway,
    ...(previousPorts.length > 0 ? [`port ${previousPorts.join(" and ")} to ${node.port}`] : []),
    ...findOldDatabaseEndpoints(configs, plan).map(
      ({ address, port }) =>
        `database ${address}:${port} to ${requireDatabaseCluster(plan).address}:${requireDatabaseCluster(plan).port}`,
    ),
    ...(findOldReadEndpoints(configs, plan)
      ? [planned ? `readers at ${formatEndpoint(planned)}` : "no port for readers"]
      : []),
  ];
  return { previousPorts, why };
}

/**
 * Describes a load balancer's part in a change of external IP addresses. A load balancer that already has only its new
 * address also gets a description, because its peers still change theirs.
 */
function describeAddressChange(
  id: string,
  previousAddresses: DeployedConnectionSettings["previousAddresses"],
): string[] {
  const own = previousAddresses[id];
  if (own === undefined) return [];
  return [own.length > 0 ? `${own.map(({ address }) => address).join(" and ")} as well` : "neighbours that move"];
}

/** Whether a two-step rollout in this run changes the external IP addresses of this load balancer or of a peer. */
export function changesLoadBalancerAddresses(move: TemporaryServerConfig | undefined): boolean {
  return move?.isDue === true && Object.keys(move.transition?.previousAddresses ?? {}).length > 0;
}

/**
 * Plans a pause that lets connections close if they were opened before the load balancers were updated. Such
 * connections may still use an old port.
 */
export function planConnectionDrainPause(
  moves: Record<string, TemporaryServerConfig>,
  kept: readonly PlannedAndDeployedServer[],
  deployed: Deployed,
): OneTimeStep | undefined {
  const why = kept.flatMap(({ planned }) => {
    if (planned.role !== "app-server") return [];
    const move = moves[planned.id];
    return move?.open === true ? [move.label] : [];
  });
  return planOneTimeStep([...new Set(why)].join(", "), deployed.labels["ports-pause"]);
}

/**
 * The VRRP settings that differ from the plan during a two-step rollout. Also empty if no compatible settings exist;
 * checks/transitions.ts then refuses the change.
 */
function planTemporaryVrrpSettings(
  { syncGroup }: PlannedLoadBalancer,
  found: readonly VrrpSettingsByInstance[],
): RolloutOverrides["adverts"] {
  const wanted = getPlannedVrrpSettings(syncGroup);
  const transitional = findCompatibleVrrpSettings(found, wanted) ?? wanted;
  return Object.fromEntries(
    Object.entries(transitional).flatMap(([name, advert]) =>
      JSON.stringify(advert) === JSON.stringify(wanted[name]) ? [] : [[name, pickOverridableVrrpSettings(advert)]],
    ),
  );
}

/** The distinct gateways of the servers behind the load balancers, except for the planned gateway. */
function findOldGateways(configs: readonly ServerConfig[], plan: Plan): string[] {
  const found = configs.flatMap(({ addresses }) => addresses.flatMap(({ gateway }) => gateway ?? []));
  return [...new Set(found)].filter((each) => each !== internalGatewayOf(plan));
}

/** Renders a server's temporary configuration files for the first step of a two-step rollout. */
export function renderTemporaryBundle(
  plan: Plan,
  node: PlannedServer,
  {
    transitions,
    backendTransition,
  }: { transitions: Record<string, TemporaryServerConfig>; backendTransition?: BackendTransition },
  samples: SampleAppFiles,
): string {
  const { deployedBundle, previousPorts, transition } = transitions[node.id]!;
  if (node.role !== "load-balancer") {
    const bundle = deployedBundle ?? bundleFiles(renderServerFiles(plan, node, samples));
    return node.role === "app-server" ? renderTemporaryAppBundle(plan, node, bundle, previousPorts) : bundle;
  }
  const balancer = backendTransition ? withTransitionalBackends(node, backendTransition) : node;
  const between = applyRolloutOverrides(plan, balancer, transition!);
  return bundleFiles(renderServerFiles(between.plan, between.node, samples));
}
