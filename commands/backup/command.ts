import { Argument } from "commander";
import { errorMessage, formatUtc } from "../../core/base/format.ts";
import {
  fetchSnapshotsJson,
  selectLatestBackups,
  parseBackups,
  findBackupById,
  getBackupStoreName,
  formatBackupTable,
} from "./list.ts";
import {
  parseLogChains,
  formatLogReplayArguments,
  describeRecoveryGaps,
  describeRecoveryWindows,
} from "./pointInTime.ts";
import { scopeNodesToDatabase, runBackupCommand, type BackupNodes, requireNodeWithRole } from "./nodes.ts";
import { interruptSignal, awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import { formatBackupsJson } from "../shared/jsonOutput.ts";
import { addStackOptions, jsonOption, type StackSelection } from "../shared/options.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";
import { withBackupServers } from "./withBackupServers.ts";

interface BackupOptions extends StackSelection {
  json?: boolean;
}

export const subcommand: Subcommand<BackupOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        `Take, list or test backups of the databases, stores and shared storage.

\`now\` takes a backup of each database and store, in addition to the scheduled ones. It runs on a server that is not the writer. The shared storage is backed up on its primary.

\`list\` shows all backups in the repository, including those of other clusters.

\`check\` restores a backup into a scratch instance and compares a checksum of every table; for a physical backup, it verifies the data files and starts the database server. Without an ID, it checks the newest backup of each database and store, and replays the newest transaction log. A backup of the shared storage is read in full, but not unpacked.`,
      )
      .addArgument(new Argument("<action>", "what to do").choices(["now", "list", "check"]))
      .argument("[id]", "for `check`: the backup to test")
      .addOption(jsonOption("the result of `list`")),
  exitCodes: { 0: "success", 1: "the action failed", 2: "invalid usage" },
  errorExitCode: 1,
  run: runBackupSubcommand,
};

async function runBackupSubcommand(options: BackupOptions, [action, id]: string[]): Promise<number> {
  if (id !== undefined && action !== "check") throw new UsageError(`\`backup ${action!}\` takes no backup ID`);
  if (options.json && action !== "list") throw new UsageError("--json works only with `backup list`");
  return withBackupServers(options, async ({ databaseNodes, engine, stores, findNodes, omission }) => {
    if (omission !== undefined && !options.json) console.error(`WARNING: ${omission}`);
    // `undefined` stands for the SQL databases, which go first because their backup creates the restic repository.
    const targets = [undefined, ...stores];
    if (action === "now")
      return runAllAndReportErrors(targets, async (store) => runBackupScript(await findNodes(store), "now"));
    const entries = await awaitUnlessInterrupted(fetchSnapshotsJson(databaseNodes));
    const [snapshots, logChains] = [parseBackups(entries), parseLogChains(entries)];
    if (options.json) return printAndReturnExitCode(formatBackupsJson(snapshots, logChains, databaseNodes), 0);
    if (action === "list")
      return printAndReturnExitCode(
        [
          formatBackupTable(snapshots),
          ...describeRecoveryWindows(logChains),
          ...describeRecoveryGaps(logChains, databaseNodes),
        ].join("\n"),
        0,
      );
    const checkBackup = async (backupId: string): Promise<void> => {
      const snapshot = findBackupById(backupId, snapshots, engine);
      const [store, { database, cluster, time }] = [getBackupStoreName(snapshot), snapshot];
      console.log(
        `checking backup ${backupId} of ${store ?? (snapshot.isPhysical ? "all databases" : database)} of cluster ${cluster}, ${formatUtc(time)}`,
      );
      await runBackupScript(scopeNodesToDatabase(database, await findNodes(store)), `check ${backupId}`);
    };
    if (id !== undefined) return runAllAndReportErrors([id], checkBackup);
    return runAllAndReportErrors(targets, async (store) => {
      const newest = selectLatestBackups(snapshots, store);
      if (newest.length === 0)
        throw new Error(`There are no backups${store ? ` of ${store}` : ""} yet. Take one with: ha-cluster backup now`);
      for (const snapshot of newest) await checkBackup(snapshot.id);
      const chain = logChains.findLast(({ data }) => data === newest[0]!.data);
      if (chain) await runBackupScript(databaseNodes, `replay ${formatLogReplayArguments(chain, chain.until)}`);
    });
  });
}

async function runBackupScript(nodes: BackupNodes, args: string): Promise<void> {
  console.log(await awaitUnlessInterrupted(runBackupCommand(requireNodeWithRole("taker", nodes), args)));
}

/** Runs `action` for every item, even if it fails for some, and returns the exit code. */
async function runAllAndReportErrors<T>(items: readonly T[], action: (item: T) => Promise<void>): Promise<number> {
  let exitCode = 0;
  for (const item of items)
    await action(item).catch((error: unknown) => {
      if (interruptSignal.aborted) throw error;
      console.error(errorMessage(error));
      exitCode = 1;
    });
  return exitCode;
}
