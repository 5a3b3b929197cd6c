import { shellFunction } from "../core/base/shell";

/** Makes lines `BACKEND SERVER STATUS` of haproxy's `show stat` (its management guide, "CSV format"). The server `BACKEND` is all of them together. */
export const STATUS_LINES = shellFunction("core/scripts/balancer/haproxy-state.sh", "haproxy_statuses");

/** Has a load balancer print these. */
export const SHOW_BACKENDS = `/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show stat' | ${STATUS_LINES}`;

/** What a load balancer takes a server for. */
export interface ServerStatus {
  backend: string;
  server: string;
  /** `UP`, `DOWN`, `DRAIN` or `MAINT`; on its way to another one with a count, as in `UP 1/2`. `DRAIN 0%` by its own word. */
  status: string;
}

/** @param line of {@link SHOW_BACKENDS} */
export function statusOf(line: string): ServerStatus {
  const [backend = "", server = "", ...status] = line.split(" ");
  return { backend, server, status: status.join(" ") };
}

/** The single servers of all that {@link SHOW_BACKENDS} has printed. */
export function serversIn(shown: string): ServerStatus[] {
  return shown
    .split("\n")
    .map(statusOf)
    .filter(({ server }) => server !== "" && server !== "BACKEND");
}

/** Prints the server that a backend's stick table records as the writer, or nothing if there is no such table or entry. */
export function showStickyWriter(backend: string): string {
  return `/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show table ${backend}' | sed -n 's/.* server_key=\\([^ ]*\\).*/\\1/p'`;
}
