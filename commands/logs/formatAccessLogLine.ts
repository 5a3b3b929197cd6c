import { ACCESS_LOG_COLUMNS, type AccessLogColumn } from "../../core/tiers/balancer/plan/accessLog.ts";
import type { LogEntry } from "./printMergedLogs.ts";

/** What HAProxy logs for a value that does not apply. */
const PLACEHOLDERS = ["-", "-1", "<NOSRV>", "<BADREQ>"];

/**
 * Formats a line of a load balancer's access log for `ha-cluster logs --requests`.
 *
 * @returns undefined for a line that a full disk or a power loss has cut off
 */
export function formatAccessLogLine(loadBalancer: string, line: string, asJson: boolean): LogEntry | undefined {
  // HAProxy escapes everything else, and no line may control the operator's terminal.
  const values = line.replaceAll(/[^\t -~]/g, "").split("\t");
  const date = new Date(Number(values[0]));
  if (values.length < ACCESS_LOG_COLUMNS.length || Number.isNaN(date.getTime())) return undefined;
  const columns = Object.fromEntries(
    ACCESS_LOG_COLUMNS.map((name, index) => [name, PLACEHOLDERS.includes(values[index]!) ? "-" : values[index]!]),
  ) as Record<AccessLogColumn, string>;
  columns.time = date.toISOString();
  // The connection had no error, but its request was malformed.
  if (columns.error === "Success") columns.error = "Invalid request";
  const text = asJson ? formatAsJson(loadBalancer, columns) : formatAsText(loadBalancer, columns);
  return { microseconds: date.getTime() * 1000, text: `${text}\n` };
}

function formatAsText(loadBalancer: string, columns: Record<AccessLogColumn, string>): string {
  const { time, client, host, method, path, status, bytes, durationMs, service, server, termination, id } = columns;
  const request = `${client} ${host.replaceAll(" ", "\\u0020")} "${method} ${path}"`;
  const response = `${status} ${bytes} ${durationMs}ms ${service}/${server} ${termination}`;
  const error = columns.error === "-" ? "" : ` ${columns.error}`;
  return `${loadBalancer} ${time} ${request} ${response} ${id} "${columns.referrer}" "${columns.userAgent}"${error}`;
}

/** Users' scripts read these fields: add new ones, but never rename any. */
function formatAsJson(loadBalancer: string, columns: Record<AccessLogColumn, string>): string {
  const fields = Object.entries(columns).map(([name, value]): [string, string | number | null] => {
    if (value === "-" || (name === "termination" && value === "--")) return [name, null];
    return [name, ["status", "bytes", "durationMs"].includes(name) ? Number(value) : unescapeBytes(value)];
  });
  // JSON.stringify leaves some control characters unescaped.
  return JSON.stringify({ version: 1, loadBalancer, ...Object.fromEntries(fields) }).replaceAll(
    /\p{Cc}/gu,
    (character) => `\\u00${character.charCodeAt(0).toString(16)}`,
  );
}

/** Reverses HAProxy's `json` converter, which escapes each byte of a UTF-8 character separately. */
function unescapeBytes(value: string): string {
  if (!value.includes("\\")) return value;
  const bytes = value.replaceAll(/\\(u00[\da-fA-F]{2}|["\\bfnrt])/g, (escape) => JSON.parse(`"${escape}"`) as string);
  return Buffer.from(bytes, "latin1").toString();
}
