import type { SshAccess } from "../../clients/pulumi/sshAccess.ts";
import { withSshAgent } from "../../clients/ssh/withSshAgent.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import type { DatabaseEngine } from "../../core/tiers/database/engine.ts";
import { type AppLogOptions, DEFAULT_LOG_LINES, JOURNALCTL, parseLogEntry, toJournalTime } from "./printAppLogs.ts";
import { type LogEntry, printMergedLogs } from "./printMergedLogs.ts";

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
