import type { Spec } from "../../../config/spec.ts";
import type { LoadBalancer } from "../../../plan/servers.ts";

export const DEFAULT_ACCESS_LOG_DAYS = 14;

/** The loopback UDP port at which write-access-log.pl receives haproxy's lines. */
export const ACCESS_LOG_PORT = 8414;

export const ACCESS_LOG_FOLDER = "/var/log/ha-cluster-access";

export const ACCESS_LOG_SERVICE = "ha-cluster-access-log.service";
export const ACCESS_LOG_SOCKET = "ha-cluster-access-log.socket";

/**
 * The tab-separated columns of the access log. Stored files outlive an upgrade, so add new columns at the end.
 * read-access-log.pl relies on the first two.
 */
export const ACCESS_LOG_COLUMNS = [
  "time",
  "status",
  "client",
  "host",
  "method",
  "path",
  "bytes",
  "durationMs",
  "service",
  "server",
  "termination",
  "id",
  "referrer",
  "userAgent",
  "error",
] as const;

export type AccessLogColumn = (typeof ACCESS_LOG_COLUMNS)[number];

/** @returns the days that a load balancer keeps its access log, or undefined if it logs requests to the host's syslog */
export function planAccessLogDays({ haproxy }: Spec, { host }: LoadBalancer): number | undefined {
  return haproxy.accessLogDays ?? (host ? undefined : DEFAULT_ACCESS_LOG_DAYS);
}
