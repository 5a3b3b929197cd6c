import type { SshAccess } from "../../clients/pulumi/sshAccess.ts";
import { withSshAgent } from "../../clients/ssh/withSshAgent.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import {
  ACCESS_LOG_COLUMNS,
  ACCESS_LOG_FOLDER,
  ACCESS_LOG_SERVICE,
  type AccessLogColumn,
} from "../../core/tiers/balancer/plan/accessLog.ts";
import { UsageError } from "../subcommand.ts";
import { type AppLogOptions, DEFAULT_LOG_LINES, toJournalTime } from "./printAppLogs.ts";
import { type LogEntry, printMergedLogs } from "./printMergedLogs.ts";

export interface AccessLogOptions extends AppLogOptions {
  /** Status codes in which `x` stands for any digit. */
  status?: string[];
  /** A Perl regular expression. */
  grep?: string;
  json?: boolean;
}

/**
 * Prints the merged access logs of the given load balancers.
 *
 * @returns whether the logs of all of them were read
 */
export function printAccessLogs(
  loadBalancers: readonly { name: string }[],
  sshAccess: SshAccess,
  { follow = false, since, lines, status, grep, json = false }: AccessLogOptions,
): Promise<boolean> {
  const last = lines ?? (since === undefined ? DEFAULT_LOG_LINES[follow ? "follow" : "once"] : undefined);
  const settings = Object.entries({
    follow: follow ? 1 : undefined,
    since: since === undefined ? undefined : toJournalTime(since),
    lines: last,
    status: status?.join("|").replaceAll("x", "\\d"),
    grep,
  }).flatMap(([name, value]) => (value === undefined ? [] : [quoteForShell(`${name}=${value}`)]));
  const command = [`exec sudo -n -u haproxy ${SERVER_SCRIPTS_DIR}/read-access-log.pl`, ACCESS_LOG_FOLDER, ...settings];
  return withSshAgent(sshAccess, (ssh) =>
    printMergedLogs(loadBalancers, { follow, last }, async function* ({ name }, signal) {
      const layout = quoteForShell(`layout=${formatLayoutForGrep(name)}`);
      for await (const line of ssh.readLines(name, [...command, layout].join(" "), signal)) {
        const entry = formatAccessLogLine(name, line, json);
        if (entry) yield entry;
      }
    }),
  );
}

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
  const text = asJson ? formatAsJson(loadBalancer, columns) : decodeNonAscii(formatAsText(loadBalancer, columns));
  return { microseconds: date.getTime() * 1000, text: `${text}\n` };
}

function formatAsText(loadBalancer: string, columns: Record<AccessLogColumn, string>): string {
  const { time, client, host, method, path, status, bytes, durationMs, service, server, termination, id } = columns;
  const request = `${client} ${host.replaceAll(" ", "\\u0020")} "${method} ${path}"`;
  const response = `${status} ${bytes} ${durationMs}ms ${service}/${server} ${termination}`;
  const error = columns.error === "-" ? "" : ` ${columns.error}`;
  return `${loadBalancer} ${time} ${request} ${response} ${id} "${columns.referrer}" "${columns.userAgent}"${error}`;
}

/** The text format in the notation of Perl's `sprintf`, so that `--grep` matches what the operator sees. */
export function formatLayoutForGrep(loadBalancer: string): string {
  const references = Object.fromEntries(ACCESS_LOG_COLUMNS.map((name, index) => [name, `%${index + 1}$s`]));
  return formatAsText(loadBalancer, references as Record<AccessLogColumn, string>);
}

/** Decodes the escaped bytes of UTF-8 characters, except those that could control a terminal or reorder the line. */
function decodeNonAscii(text: string): string {
  return text
    .replaceAll(/\\\\|((?:\\u00[89a-f][\da-f])+)/gi, (match, bytes?: string) => (bytes ? unescapeBytes(bytes) : match))
    .replaceAll(
      /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu,
      (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
    );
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

/** Selects the load balancers that keep an access log, or the one that `--server` names. */
export function selectLoggingBalancers(
  machines: readonly { id: string; name: string; files: readonly { path: string }[] }[],
  server: string | undefined,
): { id: string; name: string }[] {
  const all = machines.filter(({ files }) => files.some(({ path }) => path.endsWith(`/${ACCESS_LOG_SERVICE}`)));
  if (all.length === 0)
    throw new Error(
      "No load balancer keeps an access log. Make sure that `haproxy.accessLogDays` is not 0, and run: pulumi up\nOn existing hosts, HAProxy logs to the host's syslog instead.",
    );
  const selected = all.filter(({ id, name }) => server === undefined || server === id || server === name);
  if (selected.length === 0)
    throw new UsageError(
      `unknown load balancer "${server!}". Choose one of: ${all
        .map(({ id }) => id)
        .sort()
        .join(", ")}`,
    );
  return selected;
}
