import type { Backend, HaproxyPlan } from "../../balancer/plan/haproxy.ts";
import type { HttpCheck } from "../../balancer/plan/health.ts";
import type { PlannedAppServer } from "../../../plan/plan.ts";
import { HTTP_CHECK_DEFAULTS } from "../../balancer/plan/timers.ts";

export const HEALTH_CHECKS_FILE = "/etc/ha-cluster/health";

export const HEALTH_SETTINGS_FILE = "/etc/ha-cluster/health-settings";

/**
 * The checks that load balancers run against an application server, one per line; see
 * core/tiers/app/server/app-health.sh.
 */
export function renderHealthCheckList(haproxy: HaproxyPlan, node: PlannedAppServer): string {
  return [...new Set(listServerHealthChecks(haproxy, node).map(formatHealthCheckLine))]
    .map((line) => `${line}\n`)
    .join("");
}

export function formatHealthCheckLine(check: Backend["check"]): string {
  return check.kind === "http" ? `http ${check.path} ${check.host} ${check.status ?? "any"}` : "tcp";
}

/**
 * Renders the largest value of each timer among an application server's health checks, and the hosts for which /healthz
 * may also return 401, 403 or 404. This is a separate file because the scripts of earlier versions reject additional
 * fields in {@link HEALTH_CHECKS_FILE}.
 */
export function renderHealthSettings(haproxy: HaproxyPlan, node: PlannedAppServer): string {
  const all = listServerHealthChecks(haproxy, node);
  const timers = all.map((check) => ({ ...HTTP_CHECK_DEFAULTS, ...check }));
  const largest = (key: keyof typeof HTTP_CHECK_DEFAULTS): number =>
    timers.length === 0 ? HTTP_CHECK_DEFAULTS[key] : Math.max(...timers.map((each) => each[key]));
  const checks = all.filter((check): check is HttpCheck => check.kind === "http");
  const strict = checks.filter(({ accepts }) => accepts === undefined).map(formatHealthCheckLine);
  const hosts = checks.filter((check) => !strict.includes(formatHealthCheckLine(check))).map(({ host }) => host);
  return `INTERVAL=${largest("interval")}
TIMEOUT=${largest("timeout")}
RISE=${largest("rise")}
FALL=${largest("fall")}
DEFAULT_CHECK_HOSTS="${[...new Set(hosts)].join(" ")}"
`;
}

function listServerHealthChecks({ backends }: HaproxyPlan, { internal }: PlannedAppServer): Backend["check"][] {
  return backends
    .filter(({ servers }) => servers.some(({ address }) => address === internal))
    .map(({ check }) => check);
}
