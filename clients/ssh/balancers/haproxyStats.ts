import { quoteForShell } from "../../../core/base/shell.ts";
import { HAPROXY_STATUS_AWK } from "../../../core/push/scriptConstants.ts";

/**
 * A shell filter that turns the CSV output of HAProxy's `show stat` into `BACKEND SERVER STATUS` lines. The server name
 * `BACKEND` stands for the backend as a whole.
 */
export const STATUS_LINE_FILTER = `awk -F, ${quoteForShell(HAPROXY_STATUS_AWK)}`;

/** A shell command for a load balancer that prints a `BACKEND SERVER STATUS` line for each HAProxy backend server. */
export const SHOW_BACKENDS_COMMAND = `/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show stat' | ${STATUS_LINE_FILTER}`;

/** The status of a backend server, as seen by one load balancer. */
export interface ServerStatus {
  backend: string;
  server: string;
  /**
   * HAProxy's status: `UP`, `DOWN`, `DRAIN` or `MAINT`, with a health check count while the status is changing, as in
   * `UP 1/2`. `DRAIN 0%` means that the server's agent check requested the drain.
   */
  status: string;
}

/** Parses one line of the output of {@link SHOW_BACKENDS_COMMAND}. */
export function parseStatusLine(line: string): ServerStatus {
  const [backend = "", server = "", ...status] = line.split(" ");
  return { backend, server, status: status.join(" ") };
}

/** Parses the output of {@link SHOW_BACKENDS_COMMAND}, omitting the summary line of each backend. */
export function parseServerStatuses(output: string): ServerStatus[] {
  return output
    .split("\n")
    .map(parseStatusLine)
    .filter(({ server }) => server !== "" && server !== "BACKEND");
}

/** Returns a shell command that prints the database writer recorded in an HAProxy backend's stick table, if any. */
export function buildShowDatabaseWriterCommand(backend: string): string {
  return `/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show table ${backend}' | sed -n 's/.* server_key=\\([^ ]*\\).*/\\1/p'`;
}
