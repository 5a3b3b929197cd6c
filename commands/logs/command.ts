import { InvalidArgumentError, Option } from "commander";
import { DEFAULT_LOG_LINES, printAppLogs, printSlowQueries } from "./printAppLogs.ts";
import { describeMissingServers } from "../deploy/connectToGroup.ts";
import {
  addDeployKeyOptions,
  type DeployKeySelection,
  printLogsWithDeployKey,
  usesDeployKey,
  withDeployKey,
} from "../deploy/deployKey.ts";
import { type AccessLogOptions, printAccessLogs, selectLoggingBalancers } from "./accessLogs.ts";
import { detectDeployedDatabaseEngine } from "../../core/tiers/database/engines.ts";
import { addStackOptions, createWholeNumberParser } from "../shared/options.ts";
import { readSelectedAppServers } from "../shared/appServers.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";
import { silenceInterruptMessage } from "../../clients/process/interruption.ts";
import { openDeployedStack } from "../shared/deployedStack.ts";

type LogsOptions = DeployKeySelection & AccessLogOptions & { requests?: boolean; slowQueries?: boolean };

export const subcommand: Subcommand<LogsOptions> = {
  define: (command) =>
    addDeployKeyOptions(addStackOptions(command))
      .description(
        `Show the logs of the application, its web server, its workers and its scheduled jobs, from all servers of a group. The logs come from the systemd journal, which has standard output, standard error and syslog messages, but not the application's own log files.

Lines are sorted by their UTC time, except with --follow. An unreachable server is reported and skipped.

--requests and --slow-queries show other logs instead, and don't work with a deploy key.`,
      )
      .option("--group <name>", "the application server group; required if there are several and --server is not given")
      .option("--server <name>", "show only the server with this host name or ID")
      .option("-f, --follow", "keep printing new lines until Ctrl-C")
      .option("--since <time>", "start at this age or UTC time, such as `10m`, `yesterday` or `2026-05-01T14:00`")
      .option(
        "-n, --lines <number>",
        `how many lines to show per server (default: the last ${DEFAULT_LOG_LINES.once}; ${DEFAULT_LOG_LINES.follow} with --follow; all with --since)`,
        createWholeNumberParser(0),
      )
      .addOption(
        new Option(
          "--requests",
          "show the requests of all load balancers; --lines then counts them together, except with --follow",
        ).conflicts("group"),
      )
      .addOption(
        new Option(
          "--slow-queries",
          "show the database's slow queries, by default of the last day; --lines then counts them together",
        ).conflicts(["group", "requests"]),
      )
      .option("--status <codes>", "with --requests: only these statuses, such as `5xx` or `401,403`", parseStatuses)
      .option("--grep <pattern>", "with --requests: only lines that match this Perl regular expression")
      .option("--json", "with --requests: print one JSON object per line"),
  exitCodes: {
    0: "success",
    1: "the logs of a server could not be read",
    2: "invalid usage, or the stack could not be read",
  },
  errorExitCode: 2,
  run: async (options) => {
    if (options.requests) return printRequests(options);
    const misplaced = (["status", "grep", "json"] as const).find((name) => options[name] !== undefined);
    if (misplaced) throw new UsageError(`--${misplaced} applies only to the access log. Add --requests`);
    if (options.slowQueries) return printDatabaseLogs(options);
    const access = usesDeployKey(options) ? undefined : await readSelectedAppServers(options);
    silenceInterruptMessage();
    if (access) return (await printAppLogs(access, options)) ? 0 : 1;
    return withDeployKey(options, async (connection) => {
      const missing = describeMissingServers(connection);
      for (const message of missing) console.error(`Cannot read the logs of ${message}`);
      return (await printLogsWithDeployKey(connection.servers, options)) && missing.length === 0 ? 0 : 1;
    });
  },
};

async function printRequests(options: LogsOptions): Promise<number> {
  if (usesDeployKey(options))
    throw new UsageError(
      "a deploy key cannot read the access log, which covers all groups. Run --requests in the Pulumi project, without --target and --key",
    );
  const { machines, sshAccess } = (await openDeployedStack(options)).deployed;
  const loadBalancers = selectLoggingBalancers(machines, options.server);
  silenceInterruptMessage();
  return (await printAccessLogs(loadBalancers, sshAccess, options)) ? 0 : 1;
}

async function printDatabaseLogs(options: LogsOptions): Promise<number> {
  if (usesDeployKey(options))
    throw new UsageError(
      "a deploy key cannot read the slow queries, which contain the data of all groups. Run --slow-queries in the Pulumi project, without --target and --key",
    );
  const { machines, sshAccess } = (await openDeployedStack(options)).deployed;
  const databases = machines.flatMap(({ id, name, files }) => {
    const engine = detectDeployedDatabaseEngine(files)?.engine;
    return engine ? [{ id, name, engine }] : [];
  });
  if (databases.length === 0) throw new UsageError("this stack has no database servers, so it logs no slow queries");
  const { server } = options;
  const selected = databases.filter(({ id, name }) => server === undefined || server === id || server === name);
  if (selected.length === 0)
    throw new UsageError(
      `unknown database server "${server!}". Choose one of: ${databases.map(({ id }) => id).join(", ")}`,
    );
  silenceInterruptMessage();
  return (await printSlowQueries(selected, sshAccess, options)) ? 0 : 1;
}

function parseStatuses(value: string, earlier: string[] = []): string[] {
  const statuses = value.toLowerCase().split(",");
  if (!statuses.every((status) => /^[1-9][\dx]{2}$/.test(status)))
    throw new InvalidArgumentError("Expected statuses such as 404, 5xx or 401,403.");
  return [...earlier, ...statuses];
}
