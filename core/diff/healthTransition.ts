import { isWebSocketBackend } from "../plan/haproxy";
import type { Plan, PlannedLoadBalancer } from "../plan/plan";
import { parseDefaultCheckHosts, HEALTH_FILE, HEALTH_SETTINGS_FILE, formatHealthCheckLine } from "../render/probes";
import { RELEASE_FILE } from "../tiers/app/release";
import type { Deployed } from "./deployed";
import { fileInBundle } from "./files";
import type { HttpCheck } from "../plan/health";

/**
 * When a release and its health check change together, neither check fits all servers during the rollout. The load balancers
 * therefore first accept any HTTP status, then the application servers switch, each validated against the new check, and only then
 * the load balancers get their planned configuration.
 */
export interface HealthTransition {
  /** Backends that accept any status during this run. Empty if the run needs no transition. */
  backends: string[];
  /** Load balancers whose state has the resource of an earlier transition. It is kept, so that later previews show no change. */
  previouslyTransitioned: string[];
  /** Differs for each run, so that Pulumi runs the Command again. */
  label: string;
}

export function planHealthTransition(plan: Plan, deployed: Deployed): HealthTransition | undefined {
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
          possibleBundles(id).some((text) => !linesOf(text, RELEASE_FILE).includes(release) && isNewCheck(check, text)),
      ),
  ).map(({ name }) => name);
  if (backends.length + previouslyTransitioned.length === 0) return undefined;
  return { backends, previouslyTransitioned, label: `rollout ${rollout.number + 1}` };
}

/** Whether the release in this bundle may fail the check, because it was only validated against other checks. */
function isNewCheck(check: HttpCheck, bundle: string): boolean {
  if (fileInBundle(bundle, HEALTH_FILE) === "") return false;
  if (!linesOf(bundle, HEALTH_FILE).includes(formatHealthCheckLine(check))) return true;
  const wasDefault = parseDefaultCheckHosts(fileInBundle(bundle, HEALTH_SETTINGS_FILE)).includes(check.host);
  return wasDefault && check.path === "/healthz" && check.accepts === undefined;
}

function linesOf(bundle: string, path: string): string[] {
  return fileInBundle(bundle, path).split("\n");
}

export function isTransitionDue(transition: HealthTransition | undefined): boolean {
  return transition !== undefined && transition.backends.length > 0;
}

/** The load balancer as it is configured during the transition. */
export function withRelaxedChecks(node: PlannedLoadBalancer, transition: HealthTransition): PlannedLoadBalancer {
  const backends = node.haproxy.backends.map((backend) =>
    backend.check.kind === "http" && transition.backends.includes(backend.name)
      ? { ...backend, check: { ...backend.check, accepts: "any" as const } }
      : backend,
  );
  return { ...node, haproxy: { ...node.haproxy, backends } };
}

/** For the preview. */
export function describeHealthTransition(transition: HealthTransition | undefined): string[] {
  return (transition?.backends ?? [])
    .filter((name) => !isWebSocketBackend(name))
    .map(
      (name) =>
        `${name}: the release and the health check change together; the load balancers accept any status until every server runs the new release, and are then updated a second time`,
    );
}
