import { stripVTControlCharacters } from "node:util";
import type { SshAccess } from "../../clients/pulumi/sshAccess.ts";
import { withSshAgent } from "../../clients/ssh/withSshAgent.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import type { DatabaseEngine } from "../../core/tiers/database/engine.ts";
import type { AppServerAccess } from "../shared/appServers.ts";
import { type LogEntry, printMergedLogs } from "./printMergedLogs.ts";

export interface AppLogOptions {
  follow?: boolean;
  /** A duration such as `10m`, or a time in the syntax of systemd.time(7). */
  since?: string;
  lines?: number;
}

/** The fields that are read from `journalctl --output=json`; see systemd.journal-fields(7). */
interface JournalRecord {
  __REALTIME_TIMESTAMP: string;
  /** An array of bytes if the message contains control characters or is not UTF-8. */
  MESSAGE?: string | number[];
  _SYSTEMD_UNIT?: string;
  /** The unit that a message from systemd itself is about. */
  UNIT?: string;
}

/** The number of lines per server without `--lines` and `--since`. */
export const DEFAULT_LOG_LINES = { once: 100, follow: 10 };

export const JOURNALCTL =
  "sudo -n env TZ=UTC journalctl --quiet --all --output=json --output-fields=MESSAGE,_SYSTEMD_UNIT,UNIT";

/** Matches the application's services, except the agent and those that exchange releases with peers. */
const APP_UNIT_PATTERN = /^\/etc\/systemd\/system\/(app(?!-agent\.|-catch-up\.)(?:-[\w-]+)?)\.service$/;

/**
 * Prints the application's logs from all given servers. Reports a server that fails, and continues with the others.
 *
 * @returns whether the logs of all servers were read
 */
export function printAppLogs({ servers, sshAccess }: AppServerAccess, options: AppLogOptions): Promise<boolean> {
  return withSshAgent(sshAccess, (ssh) =>
    printJournals(servers, options.follow === true, ({ name, files }, signal) =>
      ssh.readLines(name, buildJournalCommand(files, options), signal),
    ),
  );
}

/** Like {@link printAppLogs}, for any source of `journalctl --output=json` lines. */
export function printJournals<Server extends { name: string }>(
  servers: readonly Server[],
  follow: boolean,
  readJournal: (server: Server, signal: AbortSignal) => AsyncIterable<string>,
): Promise<boolean> {
  return printMergedLogs(servers, { follow }, async function* (server, signal) {
    for await (const line of readJournal(server, signal)) yield parseLogEntry(server.name, line);
  });
}

/** Builds the remote command. journalctl exits by itself when the SSH connection closes. */
function buildJournalCommand(files: readonly { path: string }[], { follow, since, lines }: AppLogOptions): string {
  // Name each unit, because a glob would match only the units that have already logged something.
  const units = files
    .flatMap(({ path }) => APP_UNIT_PATTERN.exec(path)?.[1] ?? [])
    .flatMap((unit) => (unit.startsWith("app-job-") ? [unit, `${unit}.run`] : [unit]));
  // The state lists no units for a server whose first deployment failed.
  if (units.length === 0) units.push("app", "'app-*'");
  const journalctl = [JOURNALCTL, ...units.map((unit) => `--unit=${unit}.service`)].join(" ");
  const print = `exec ${journalctl}${follow ? " --follow" : ""}`;
  const printLast = `${print} --lines=${lines ?? DEFAULT_LOG_LINES[follow ? "follow" : "once"]}`;
  if (since === undefined) return printLast;
  const sinceOptions = `--lines=all --since=${quoteForShell(toJournalTime(since))}`;
  if (lines === undefined) return `${print} ${sinceOptions}`;
  // Given both limits, journalctl would print the first lines instead of the last. Pass only the stricter limit.
  const count = `$(${journalctl} ${sinceOptions} 2>/dev/null | head -n ${lines} | wc -l)`;
  return `if [ ${count} -lt ${lines} ]; then ${print} ${sinceOptions}; else ${printLast}; fi`;
}

/** Converts a bare duration or an ISO 8601 time in UTC, neither of which journalctl accepts on Debian 12. */
export function toJournalTime(since: string): string {
  return /^(\d+ ?[a-z]+)+$/.test(since) ? `-${since}` : since.replace(/^([\d-]+)T([\d:.]+)Z?$/, "$1 $2");
}

/** Parses a line that {@link JOURNALCTL} prints. `label` replaces the name of the unit. */
export function parseLogEntry(server: string, json: string, label?: string): LogEntry & { message: string } {
  const record = JSON.parse(json) as JournalRecord;
  const microseconds = Number(record.__REALTIME_TIMESTAMP);
  const source = label ?? (record.UNIT ?? record._SYSTEMD_UNIT ?? "app").replaceAll(/^app-|\..*/g, "");
  const prefix = `${server} ${new Date(microseconds / 1000).toISOString()} ${source}: `;
  const message = Buffer.from(record.MESSAGE ?? "").toString();
  // Logs contain text from the application's clients, which must not control the operator's terminal.
  const lines = stripVTControlCharacters(message).split("\n");
  return {
    microseconds,
    message,
    text: lines.map((line) => `${(prefix + line).replaceAll(/(?!\t)\p{Cc}/gu, "")}\n`).join(""),
  };
}

/**
 * Prints the merged slow queries of the given database servers.
 *
 * @returns whether the logs of all of them were read
 */
export function printSlowQueries(
  servers: readonly { name: string; engine: DatabaseEngine }[],
  sshAccess: SshAccess,
  options: AppLogOptions,
): Promise<boolean> {
  const { follow = false, since, lines } = options;
  const last = lines ?? (since === undefined ? DEFAULT_LOG_LINES.once : undefined);
  return withSshAgent(sshAccess, (ssh) =>
    printMergedLogs(servers, { follow, last }, ({ name, engine }, signal) =>
      readSlowQueries(name, engine, options, (command) => ssh.readLines(name, command, signal)),
    ),
  );
}

/** Reads one server's slow queries. The period is always limited, because the search reads every line in it. */
export async function* readSlowQueries(
  server: string,
  { slowQueryLog: { unit, filter } }: DatabaseEngine,
  { follow, since = follow ? "10m" : "1d" }: AppLogOptions,
  readLines: (command: string) => AsyncIterable<string>,
): AsyncGenerator<LogEntry> {
  const journalctl = `${JOURNALCTL} --unit=${unit}.service --since=${quoteForShell(toJournalTime(since))}`;
  const search = `${journalctl} --lines=all --grep=${quoteForShell(`^\\t|${filter?.message ?? "^duration: |^Skipped "}`)}`;
  // A search without a match exits with 1, like an error. So the first call checks the options.
  const command = `${journalctl} --lines=0 && ${follow ? `exec ${search} --follow` : `{ ${search} || [ $? = 1 ]; }`}`;
  let isSlowQuery = false;
  for await (const line of readLines(command)) {
    const { message, ...entry } = parseLogEntry(server, line, "slow");
    if (!message.startsWith("\t")) isSlowQuery = filter?.slowQuery.test(message) ?? true;
    if (isSlowQuery) yield entry;
  }
}
