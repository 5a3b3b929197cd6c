import { shellFunction } from "../core/base/shell";

/**
 * A shell filter that turns the CSV output of HAProxy's `show stat` into `BACKEND SERVER STATUS` lines. The server name
 * `BACKEND` stands for the backend as a whole.
 */
export const STATUS_LINE_FILTER = shellFunction("core/scripts/balancer/haproxy-state.sh", "haproxy_statuses");

/** A shell command that prints these lines on a load balancer. */
export const SHOW_BACKENDS = `/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show stat' | ${STATUS_LINE_FILTER}`;

/** The status of a backend server, as seen by one load balancer. */
export interface ServerStatus {
  backend: string;
  server: string;
  /**
   * `UP`, `DOWN`, `DRAIN` or `MAINT`, with a count during a transition, as in `UP 1/2`. `DRAIN 0%` means that the
   * server's agent asked for the drain.
   */
  status: string;
}

/** Parses one line of the output of {@link SHOW_BACKENDS}. */
export function parseStatusLine(line: string): ServerStatus {
  const [backend = "", server = "", ...status] = line.split(" ");
  return { backend, server, status: status.join(" ") };
}

/** Parses the output of {@link SHOW_BACKENDS}, omitting the summary line of each backend. */
export function parseServerStatuses(output: string): ServerStatus[] {
  return output
    .split("\n")
    .map(parseStatusLine)
    .filter(({ server }) => server !== "" && server !== "BACKEND");
}

/** Prints the server that a backend's stick table records as the writer, or nothing if there is no such table or entry. */
export function showStickyWriter(backend: string): string {
  return `/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show table ${backend}' | sed -n 's/.* server_key=\\([^ ]*\\).*/\\1/p'`;
}
