import { awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import { readDeployedCluster } from "../../clients/pulumi/deployed.ts";
import { SshPool } from "../../clients/ssh/sshPool.ts";
import { formatColumns } from "../../core/base/format.ts";
import { type HistoryEntry, mergeHistory, type PulumiUpdate, READ_HISTORY_COMMAND } from "./mergeHistory.ts";
import {
  addStackOptions,
  createMinimumNumberParser,
  jsonOption,
  openSelectedStack,
  type StackSelection,
} from "../shared/options.ts";
import { notDeployedMessage, printAndReturnExitCode } from "../runCommand.ts";
import type { Subcommand } from "../subcommand.ts";

const PULUMI_UPDATES_READ = 100;

export const subcommand: Subcommand<StackSelection & { limit: number; json?: boolean }> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        "List who ran `pulumi up`, `deploy`, `exec` and the other commands that change the cluster, oldest first. The records are read from the servers.",
      )
      .option("-n, --limit <number>", "how many of the latest operations to list", createMinimumNumberParser(1), 30)
      .addOption(jsonOption("the list")),
  exitCodes: {
    0: "success",
    1: "some servers are unreachable; the records of the others are shown",
    2: "invalid usage, or the stack could not be read",
  },
  errorExitCode: 2,
  run: async (options) => {
    const stack = await openSelectedStack(options);
    const { name } = stack.options;
    const { sshServers = [] } = await readDeployedCluster(stack);
    if (sshServers.length === 0) throw new Error(notDeployedMessage(name));
    using pool = new SshPool(sshServers);
    const [{ outputs, errors }, updates] = await awaitUnlessInterrupted(
      Promise.all([
        pool.runOnAll(READ_HISTORY_COMMAND),
        stack.runOrThrow(["stack", "history", "--json", "--page-size", `${PULUMI_UPDATES_READ}`, "--stack", name]),
      ]),
    );
    const operations = mergeHistory(outputs, JSON.parse(updates) as PulumiUpdate[]).slice(-options.limit);
    console.log(
      options.json
        ? JSON.stringify({ version: 1, stack: name, operations, errors }, undefined, 2)
        : formatHistory(operations),
    );
    if (errors.length === 0) return 0;
    return printAndReturnExitCode(
      `The list may be incomplete, because these servers could not be read:\n${errors.join("\n")}\nRun: ha-cluster verify --stack ${name}`,
      1,
    );
  },
};

function formatServers(servers: readonly string[]): string {
  return servers.length > 3 ? `${servers.length} servers` : servers.join(", ");
}

function formatHistory(operations: readonly HistoryEntry[]): string {
  const rows = operations.map(({ startedAt, who, command, details, result, servers, failedServers }) => [
    startedAt.slice(0, 19).replace("T", " "),
    who,
    `${command} ${details}`.trim(),
    failedServers.length > 0 && result === "failed" ? `failed on ${formatServers(failedServers)}` : (result ?? ""),
    formatServers(servers),
  ]);
  return formatColumns([["TIME (UTC)", "WHO", "OPERATION", "RESULT", "SERVERS"], ...rows]).join("\n");
}
