import type { Backend } from "../plan/haproxy.ts";
import type { Plan, PlannedAppServer, PlannedLoadBalancer } from "../../../plan/plan.ts";
import { HEALTH_CHECKS_FILE, HEALTH_SETTINGS_FILE, formatHealthCheckLine } from "../../app/render/healthChecks.ts";
import { TARGET_RELEASE_FILE } from "../../app/release.ts";
import { hasKnownKeepAlive } from "../../app/entryPoint.ts";
import type { Deployed } from "../../../state/deployed.ts";
import type { HttpCheck } from "../plan/health.ts";
import { ServerConfig } from "../../../state/ServerFiles.ts";
import { listPossiblyDeployedConfigs } from "../../../state/listPossiblyDeployedConfigs.ts";

/**
 * HAProxy settings that fit both the old and the new application, for a run that changes its health check or entry
 * point. The load balancers get these settings first. Then the application servers are updated, and only then the load
 * balancers get their planned configuration.
 */
export interface BackendTransition {
  /** Names of the HAProxy backends whose health checks accept any HTTP status during this run. May be empty. */
  backends: string[];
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
  const transition = {
    backends,
    withoutReuse: plan.appServers
      .filter((node) => possibleConfigs(node.id).some((config) => changesKeepAliveSupport(node, config)))
      .map(({ internal }) => internal),
    previouslyTransitioned,
    label: `rollout ${deployed.rollout.number + 1}`,
  };
  return isBackendTransitionDue(transition) || previouslyTransitioned.length > 0 ? transition : undefined;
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
  const { backends = [], withoutReuse = [] } = transition ?? {};
  return backends.length + withoutReuse.length > 0;
}

/** Returns a copy of the load balancer with the transitional settings in its backends. */
export function withTransitionalBackends(
  node: PlannedLoadBalancer,
  { backends: relaxed, withoutReuse = [] }: BackendTransition,
): PlannedLoadBalancer {
  const backends = node.haproxy.backends.map(({ reuse, ...backend }): Backend => {
    const { name, check, servers, options } = backend;
    const isReuseConfigured = options?.httpReuse !== undefined || options?.grpc === true;
    const keepsReuse = isReuseConfigured || !servers.some(({ address }) => withoutReuse.includes(address));
    return {
      ...backend,
      ...(reuse && keepsReuse && { reuse }),
      check: check.kind === "http" && relaxed.includes(name) ? { ...check, accepts: "any" } : check,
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
