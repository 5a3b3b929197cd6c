import { isWebSocketBackend } from "../plan/haproxy";
import type { Plan, PlannedLoadBalancer } from "../plan/plan";
import {
  parseDefaultCheckHosts,
  HEALTH_CHECKS_FILE,
  HEALTH_SETTINGS_FILE,
  formatHealthCheckLine,
} from "../render/probes";
import { TARGET_RELEASE_FILE } from "../tiers/app/release";
import type { Deployed } from "./deployed";
import { fileInBundle } from "./files";
import type { HttpCheck } from "../plan/health";

/**
 * When a release and its health check change together, neither check fits all servers during the rollout. The load balancers
 * therefore first accept any HTTP status, then the application servers switch, each validated against the new check, and only then
 * the load balancers get their planned configuration.
 */
export interface HealthCheckRelaxation {
  /** Names of the HAProxy backends whose health checks accept any HTTP status during this run. May be empty. */
  backends: string[];
  /**
   * IDs of the load balancers whose health checks an earlier `pulumi up` set to accept any HTTP status. The Pulumi
   * Command that did so stays declared, so that later previews show no change.
   */
  previouslyTransitioned: string[];
  /** A shell comment that contains the run number, so that Pulumi runs the remote command again. */
  label: string;
}

export function planHealthCheckRelaxation(plan: Plan, deployed: Deployed): HealthCheckRelaxation | undefined {
  const { bundles, rollout, relaxedChecks: previouslyTransitioned = [] } = deployed;
  // After an interrupted run, a server may also have the files which that run was pushing.
  const possibleBundles = (id: string): string[] =>
    bundles[id] === undefined ? [] : [bundles[id], ...(rollout.isComplete ? [] : (rollout.possibleBundles[id] ?? []))];
  const backends = plan.loadBalancers[0]!.haproxy.backends.filter(
    ({ check, servers }) =>
      check.kind === "http" &&
      plan.appServers.some(
        ({ id, internal, release }) =>
          release !== undefined &&
          servers.some(({ address }) => address === internal) &&
          possibleBundles(id).some(
            (text) =>
              !readBundledFileLines(text, TARGET_RELEASE_FILE).includes(release) &&
              mayDeployedAppFailHealthCheck(check, text),
          ),
      ),
  ).map(({ name }) => name);
  if (backends.length + previouslyTransitioned.length === 0) return undefined;
  return { backends, previouslyTransitioned, label: `rollout ${rollout.number + 1}` };
}

/**
 * Whether the deployed application release may fail this health check, because it was only tested with other checks.
 */
function mayDeployedAppFailHealthCheck(check: HttpCheck, bundle: string): boolean {
  if (fileInBundle(bundle, HEALTH_CHECKS_FILE) === "") return false;
  if (!readBundledFileLines(bundle, HEALTH_CHECKS_FILE).includes(formatHealthCheckLine(check))) return true;
  const wasDefault = parseDefaultCheckHosts(fileInBundle(bundle, HEALTH_SETTINGS_FILE)).includes(check.host);
  return wasDefault && check.path === "/healthz" && check.accepts === undefined;
}

function readBundledFileLines(bundle: string, path: string): string[] {
  return fileInBundle(bundle, path).split("\n");
}

export function mustRelaxHealthChecks(transition: HealthCheckRelaxation | undefined): boolean {
  return transition !== undefined && transition.backends.length > 0;
}

/** Returns a copy of the load balancer in which the affected backends' health checks accept any HTTP status. */
export function withRelaxedHealthChecks(
  node: PlannedLoadBalancer,
  transition: HealthCheckRelaxation,
): PlannedLoadBalancer {
  const backends = node.haproxy.backends.map((backend) =>
    backend.check.kind === "http" && transition.backends.includes(backend.name)
      ? { ...backend, check: { ...backend.check, accepts: "any" as const } }
      : backend,
  );
  return { ...node, haproxy: { ...node.haproxy, backends } };
}

/** Returns a preview line for each service whose health check accepts any HTTP status during this `pulumi up`. */
export function describeRelaxedHealthChecks(transition: HealthCheckRelaxation | undefined): string[] {
  return (transition?.backends ?? [])
    .filter((name) => !isWebSocketBackend(name))
    .map(
      (name) =>
        `${name}: the release and the health check change together; the load balancers accept any status until every server runs the new release, and are then updated a second time`,
    );
}
