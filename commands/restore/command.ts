import { errorMessage, formatUtc } from "../../core/base/format.ts";
import { type BackupSnapshot, getBackupStoreName } from "../backup/list.ts";
import { parseRecoveryTime, RestoreSelectionError, selectRestoreSource } from "./selectRestoreSource.ts";
import { scopeNodesToDatabase, runBackupCommand, requireNodeWithRole } from "../backup/nodes.ts";
import { STORAGE_BACKUP_NAME } from "../../core/tiers/backup/proxy.ts";
import type { RecoveryTarget } from "../backup/pointInTime.ts";
import { areApplicationsLockedOut, readmitApplications, restoreFromBackup } from "./restore.ts";
import { chooseBootstrapNode, type PhysicalRestoreSource, restorePhysicalBackup } from "./restorePhysical.ts";
import { interruptSignal, awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import { APP_DATABASE_NAME } from "../../core/tiers/database/users/users.ts";
import { CANCELLED_MESSAGE, confirm } from "../shared/confirm.ts";
import { addStackOptions, type StackSelection, yesOption } from "../shared/options.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";
import { type BackupServers, withBackupServers } from "../backup/withBackupServers.ts";

interface RestoreOptions extends StackSelection {
  from?: string;
  at?: string;
  database?: string;
  allDatabases?: boolean;
  asCopy?: boolean;
  skipTestRestore?: boolean;
  discard?: boolean;
  reopen?: boolean;
  yes?: boolean;
}

export const subcommand: Subcommand<RestoreOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        "Replace a database or store with a backup. If a physical backup has several databases, give --database, --all-databases or --as-copy. Unless you give --as-copy, the current data is backed up first, and applications are locked out of a database or store meanwhile.",
      )
      .option("--from <id>", "the backup to restore, from `ha-cluster backup list`; it may be another cluster's")
      .option(
        "--at <time>",
        "restore the data as it was just before this time, such as '2026-12-27 14:05:00 UTC'. `latest` restores the newest data in the repository, and needs --from if that holds several clusters' data. With --from, uses that backup's cluster and database",
      )
      .option(
        "--database <name>",
        `the only database to restore from a physical backup or with --at, or the database for --reopen (default for a dump: ${APP_DATABASE_NAME})`,
      )
      .option("--all-databases", "restore every database and account of a physical backup")
      .option(
        "--as-copy",
        "keep the current data, and restore to database NAME_ID, or to keys, indices or a folder named restored-ID…",
      )
      .option("--skip-test-restore", "do not load the backup into a scratch instance first; saves time and disk space")
      .option("--discard", "do not back up the current data first")
      .option("--reopen", "restore nothing, but let applications connect again after an unfinished restore")
      .addOption(yesOption()),
  exitCodes: { 0: "success", 1: "not restored; the message describes the state of the database", 2: "invalid usage" },
  errorExitCode: 1,
  run: async (options) => {
    validateRestoreOptions(options);
    const time = options.at === undefined ? undefined : parseRestoreTimeOption(options.at);
    return withBackupServers(
      options,
      (servers) =>
        options.reopen ? unblockApplicationsAfterRestore(servers, options) : restoreBackup(servers, options, time),
      [
        "restore",
        options.from,
        options.at,
        options.database,
        options.allDatabases && "--all-databases",
        options.asCopy && "--as-copy",
        options.reopen && "--reopen",
      ],
    );
  },
};

function validateRestoreOptions({ from, at, database, allDatabases, asCopy, discard, reopen }: RestoreOptions): void {
  const hasSource = (from ?? at) !== undefined;
  if (!hasSource && !reopen)
    throw new UsageError("give --from ID or --at TIME|latest. List the backups with: ha-cluster backup list");
  if (reopen && (hasSource || asCopy || discard))
    throw new UsageError("--reopen cannot be used with --from, --at, --as-copy or --discard");
  if (allDatabases && (database !== undefined || asCopy || reopen))
    throw new UsageError("--all-databases cannot be used with --database, --as-copy or --reopen");
  if (asCopy && discard) throw new UsageError("--as-copy keeps the current data, so it cannot be used with --discard");
  if (database !== undefined && !/^\w+$/.test(database))
    throw new UsageError(`--database ${database}: a database name has only letters, digits and underscores`);
}

function parseRestoreTimeOption(text: string): RecoveryTarget {
  if (text === "latest") return text;
  try {
    return parseRecoveryTime(text, console.log);
  } catch (error) {
    throw new UsageError(errorMessage(error));
  }
}

async function restoreBackup(servers: BackupServers, options: RestoreOptions, time?: RecoveryTarget): Promise<number> {
  const { skipTestRestore = false, discard = false } = options;
  const snapshot = await awaitUnlessInterrupted(
    selectRestoreSource(servers.databaseNodes, servers.engine, { ...options, time }, console.log),
  ).catch((error: unknown) => {
    throw error instanceof RestoreSelectionError ? new UsageError(error.message) : error;
  });
  if (snapshot.isPhysical) return restoreAllDatabases(servers, snapshot, options);
  const [store, { database }] = [getBackupStoreName(snapshot), snapshot];
  const nodes = scopeNodesToDatabase(database, await servers.findNodes(store));
  const writer = requireNodeWithRole("writer", nodes);
  if (options.asCopy)
    return printAndReturnExitCode(await awaitUnlessInterrupted(runBackupCommand(writer, `beside ${snapshot.id}`)), 0);
  const isStorage = store === STORAGE_BACKUP_NAME;
  const target = isStorage ? "All shared folders" : store ? `Store ${store}` : `Database ${database}`;
  const impact = isStorage ? "Applications keep running, but files are missing" : "Applications are locked out";
  for (const error of isStorage ? [] : nodes.errors)
    console.log(`${error}\n  If this server is still running, its clients can keep writing. Power it off first.`);
  console.log(`${target} of stack ${servers.stackName} will be replaced with the backup of cluster ${snapshot.cluster} from ${formatUtc(snapshot.time)}.
The current data ${discard ? "will be LOST" : "is backed up first"}. ${impact} until the backup is loaded and verified.`);
  if (!options.yes && !(await confirm())) return printAndReturnExitCode(CANCELLED_MESSAGE, 1);
  const print = (text: string): void => console.log(text);
  await restoreFromBackup(nodes, snapshot.id, { skipTestRestore, discard, log: print, signal: interruptSignal });
  return 0;
}

async function restoreAllDatabases(
  { databaseNodes, stackName }: BackupServers,
  source: BackupSnapshot & PhysicalRestoreSource,
  { skipTestRestore = false, discard = false, yes }: RestoreOptions,
): Promise<number> {
  const { name } = chooseBootstrapNode(databaseNodes, discard);
  console.log(`ALL databases and database accounts of stack ${stackName} will be replaced with those of cluster ${source.cluster} from ${formatUtc(source.time)}. To restore only one database, add --database.
The current data ${discard ? "will be LOST" : "is backed up first"}. The accounts in the stack file keep their current passwords and privileges.
All database servers restart, and applications are locked out until the data is copied from ${name} to a second server.`);
  if (!yes && !(await confirm())) return printAndReturnExitCode(CANCELLED_MESSAGE, 1);
  await restorePhysicalBackup(databaseNodes, source, {
    skipTestRestore,
    discard,
    log: console.log,
    signal: interruptSignal,
  });
  return 0;
}

async function unblockApplicationsAfterRestore(servers: BackupServers, options: RestoreOptions): Promise<number> {
  const { name, nodes } = await findLockedDatabaseOrStore(servers, options.database);
  if (!areApplicationsLockedOut(nodes))
    return printAndReturnExitCode("Applications are not locked out. Nothing was changed.", 0);
  console.log(`Applications of stack ${servers.stackName} will use ${name} as it is. It may be only partly restored.`);
  if (!options.yes && !(await confirm())) return printAndReturnExitCode(CANCELLED_MESSAGE, 1);
  await readmitApplications(nodes);
  return printAndReturnExitCode(
    name === STORAGE_BACKUP_NAME ? "Backups of the storage will resume." : "Applications can connect again.",
    0,
  );
}

/**
 * Chooses the target of `--reopen`: the named database, or else the first database or store that a restore has locked
 * applications out of.
 */
async function findLockedDatabaseOrStore(
  { databaseNodes, stores, findNodes }: BackupServers,
  named: string | undefined,
) {
  const writerFlags = databaseNodes.reachable.flatMap(({ flags }) => (flags.includes("writer") ? flags : []));
  const [locked] = writerFlags
    .filter((flag) => flag.startsWith("shut"))
    .map((flag) => flag.split(" ")[1] ?? APP_DATABASE_NAME);
  for (const store of (named ?? locked) === undefined ? stores : []) {
    const nodes = await findNodes(store);
    if (areApplicationsLockedOut(nodes)) return { name: store, nodes };
  }
  const database = named ?? locked ?? APP_DATABASE_NAME;
  return { name: `database ${database}`, nodes: scopeNodesToDatabase(database, databaseNodes) };
}
