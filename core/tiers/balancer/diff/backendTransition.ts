import type { Backend } from "../plan/haproxy.ts";
import type { Plan, PlannedAppServer, PlannedLoadBalancer } from "../../../plan/plan.ts";
import { BALANCE_WITH_QUEUE } from "../plan/planHaproxy.ts";
import { HEALTH_CHECKS_FILE, HEALTH_SETTINGS_FILE, formatHealthCheckLine } from "../../app/render/healthChecks.ts";
import { TARGET_RELEASE_FILE } from "../../app/release.ts";
import { hasAsyncWebSockets, hasKnownKeepAlive } from "../../app/entryPoint.ts";
import { PROXY_CONFIG_PATHS } from "../../app/proxy/proxyFiles.ts";
import type { Deployed } from "../../../state/deployed.ts";
import type { HttpCheck } from "../plan/health.ts";
import { type DeployedBackend, ServerConfig } from "../../../state/ServerFiles.ts";
import { listPossiblyDeployedConfigs } from "../../../state/listPossiblyDeployedConfigs.ts";

/**
 * HAProxy settings that fit both the old and the new application, for a run that changes its health check or entry point,
 * or installs its proxy. The load balancers get these settings first. Then the application servers are updated, and
 * only then the load balancers get their planned configuration.
 */
export interface BackendTransition {
  /** Names of the HAProxy backends whose health checks accept any HTTP status during this run. May be empty. */
  backends: string[];
  /** The `maxconn` of each server that may not have its own queue yet, by `BACKEND/ADDRESS`. */
  connectionLimits?: Record<string, number>;
  /** Addresses of the servers whose entry point change turns HAProxy's connection reuse on or off. */
  withoutReuse?: string[];
  /**
   * IDs of the load balancers to which an earlier `pulumi up` pushed transitional backends. The Pulumi
   * Command that did so stays declared, so that later previews show no change.
   */
  previouslyTransitioned: string[];
  /** A shell comment that contains the run number, so that Pulumi runs the remote command again. */
  label: string;
}

export function planBackendTransition(plan: Plan, deployed: Deployed): BackendTransition | undefined {
  const previouslyTransitioned = Object.keys(deployed.steps["relaxed-checks"]);
  // A temporary configuration keeps the deployed release and its settings.
  const possibleConfigs = (id: string): ServerConfig[] =>
    id in deployed.configs ? listPossiblyDeployedConfigs({ id }, { ...deployed, temporaryConfigs: {} }) : [];
  const backends = plan.loadBalancers[0]!.haproxy.backends.filter(
    ({ check, servers }) =>
      check.kind === "http" &&
      plan.appServers.some(
        ({ id, internal, release }) =>
          release !== undefined &&
          servers.some(({ address }) => address === internal) &&
          possibleConfigs(id).some(
            (config) =>
              !config.readList(TARGET_RELEASE_FILE).includes(release) && mayDeployedAppFailHealthCheck(check, config),
          ),
      ),
  ).map(({ name }) => name);
  const deployedBackends = plan.loadBalancers.flatMap(({ id }) => possibleConfigs(id)).flatMap((each) => each.backends);
  const transition = {
    backends,
    connectionLimits: Object.fromEntries(
      plan.appServers.flatMap((node) => planConnectionLimit(plan, node, possibleConfigs(node.id), deployedBackends)),
    ),
    withoutReuse: plan.appServers
      .filter((node) => possibleConfigs(node.id).some((config) => changesKeepAliveSupport(node, config)))
      .map(({ internal }) => internal),
    previouslyTransitioned,
    label: `rollout ${deployed.rollout.number + 1}`,
  };
  return isBackendTransitionDue(transition) || previouslyTransitioned.length > 0 ? transition : undefined;
}

/**
 * Returns the deployed `maxconn` of a server that has no queue yet, whose health checks would otherwise wait behind
 * requests. A server with asynchronous WebSockets gets no limit, because they would use it up.
 */
function planConnectionLimit(
  plan: Plan,
  node: PlannedAppServer,
  configs: readonly ServerConfig[],
  deployedBackends: readonly DeployedBackend[],
): [key: string, limit: number][] {
  if (hasAsyncWebSockets(node) || configs.every((config) => config.has(PROXY_CONFIG_PATHS.haproxy))) return [];
  const queued = plan.loadBalancers[0]!.haproxy.backends.filter(({ serverQueue }) => serverQueue === "used");
  return deployedBackends.flatMap(({ name, servers }): [string, number][] => {
    const limit = servers.find(({ address }) => address === node.internal)?.maxConnections;
    return limit && queued.some((each) => each.name === name) ? [[`${name}/${node.internal}`, limit]] : [];
  });
}

function changesKeepAliveSupport(node: PlannedAppServer, config: ServerConfig): boolean {
  const entryPoint = config.readSettings("/etc/ha-cluster/entry-point");
  return hasKnownKeepAlive(node) !== hasKnownKeepAlive({ runtime: node.runtime, ...entryPoint });
}

/**
 * Whether the deployed application release may fail this health check, because it was only tested with other checks.
 */
function mayDeployedAppFailHealthCheck(check: HttpCheck, config: ServerConfig): boolean {
  if (!config.has(HEALTH_CHECKS_FILE)) return false;
  if (!config.readList(HEALTH_CHECKS_FILE).includes(formatHealthCheckLine(check))) return true;
  const wasDefault =
    config.readSettings(HEALTH_SETTINGS_FILE)["DEFAULT_CHECK_HOSTS"]?.split(" ").includes(check.host) === true;
  return wasDefault && check.path === "/healthz" && check.accepts === undefined;
}

export function isBackendTransitionDue(transition: BackendTransition | undefined): boolean {
  const { backends = [], connectionLimits = {}, withoutReuse = [] } = transition ?? {};
  return backends.length + Object.keys(connectionLimits).length + withoutReuse.length > 0;
}

/** Returns a copy of the load balancer with the transitional settings in its backends. */
export function withTransitionalBackends(
  node: PlannedLoadBalancer,
  { backends: relaxed, connectionLimits = {}, withoutReuse = [] }: BackendTransition,
): PlannedLoadBalancer {
  const backends = node.haproxy.backends.map(({ reuse, ...backend }): Backend => {
    const { name, check, servers, options } = backend;
    const isReuseConfigured = options?.httpReuse !== undefined || options?.grpc === true;
    const keepsReuse = isReuseConfigured || !servers.some(({ address }) => withoutReuse.includes(address));
    const isLimited = servers.some(({ address }) => connectionLimits[`${name}/${address}`]);
    return {
      ...backend,
      ...(isLimited && { balance: options?.balance ?? BALANCE_WITH_QUEUE }),
      ...(reuse && keepsReuse && { reuse }),
      check: check.kind === "http" && relaxed.includes(name) ? { ...check, accepts: "any" } : check,
      servers: servers.map((server) => {
        const maxConnections = connectionLimits[`${name}/${server.address}`];
        return maxConnections ? { ...server, maxConnections } : server;
      }),
    };
  });
  return { ...node, haproxy: { ...node.haproxy, backends } };
}

/** Returns a preview line for each service whose health check accepts any HTTP status during this `pulumi up`. */
export function describeRelaxedHealthChecks(transition: BackendTransition | undefined): string[] {
  return (transition?.backends ?? []).map(
    (name) =>
      `${name}: the release and the health check change together; the load balancers accept any status until every server runs the new release, and are then updated a second time`,
  );
}
