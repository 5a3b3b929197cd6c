import { SSH_FAILURE_EXIT_CODE } from "../../clients/ssh/sshClient.ts";
import { formatIsoSecond } from "../../core/base/format.ts";
import type { BackupSnapshot } from "../backup/list.ts";
import {
  BackupCommandError,
  type BackupNode,
  type BackupNodes,
  chooseScratchNode,
  requireNodeWithRole,
  runBackupCommand,
  runBackupCommandOnAll,
  scopeNodesToDatabase,
} from "../backup/nodes.ts";
import {
  formatRecoveryTarget,
  getRecoveryTime,
  listLogPartsUntil,
  parseNewSnapshotId,
  type RecoveryTarget,
  type TransactionLogChain,
  uploadLatestLogs,
} from "../backup/pointInTime.ts";
import { areApplicationsLockedOut, isScratchDiskFull, lockOutApplications, type RestoreSettings } from "./restore.ts";

/** A physical backup, and optionally the transaction log to replay on it up to `time`. */
export interface PhysicalRestoreSource {
  id: string;
  replay?: { chain: TransactionLogChain; time: RecoveryTarget };
}

type Log = RestoreSettings["log"];

/**
 * Replaces all databases with a physical backup. One node loads the backup and bootstraps a new cluster, and the other
 * nodes copy its data. core/tiers/backup/server/backup-physical.sh describes the steps.
 *
 * @param skipTestRestore load the backup only after the current data was deleted, which needs no additional disk space
 * @param discard take no safety backup. The database may then be down, and a failed restore is not rolled back
 * @param signal aborts the restore until applications are locked out, and is ignored afterwards
 * @throws with the state of the data and the next step
 */
export async function restorePhysicalBackup(
  nodes: BackupNodes,
  source: PhysicalRestoreSource,
  { skipTestRestore, discard, log, signal }: RestoreSettings & { skipTestRestore: boolean },
): Promise<void> {
  const first = chooseBootstrapNode(nodes, discard);
  const others = nodes.reachable.filter((node) => node !== first);
  const retryCommand = formatRestoreCommand(source);
  let safetyId: string | undefined;
  try {
    log(`${skipTestRestore ? "reading" : "loading"} backup ${source.id} on ${first.name}`);
    await runStep(first, `${skipTestRestore ? "read" : "stage"} ${formatSourceArguments(source)}`, log);
    signal.throwIfAborted();
    if (!discard) safetyId = await backUpAndLockOut(nodes, retryCommand, { log, signal });
  } catch (error) {
    await first.run("physical unstage");
    if (error === signal.reason) throw error;
    const { message } = error as Error;
    const hint = isScratchDiskFull(message)
      ? ` To delete the current data before the backup is loaded, run: ${retryCommand} --skip-test-restore`
      : "";
    throw new Error(`${message}\nThe databases are unchanged.${hint}`, { cause: error });
  }
  await uploadLatestLogs(nodes, log);

  const undoHint =
    safetyId === undefined
      ? ""
      : `\nTo return to the previous data instead, run: ${formatRestoreCommand({ id: safetyId })} --discard`;
  const recoveryHint = `run: ${retryCommand}${skipTestRestore ? " --skip-test-restore" : ""} --discard${undoHint}`;
  log(`stopping all database servers. If this command is interrupted, ${recoveryHint}`);
  await stopDatabases(nodes).catch((error: unknown) => {
    throw new Error(
      `${(error as Error).message}\nThe data is unchanged, but some database servers are stopped. Fix the cause, then ${recoveryHint}`,
    );
  });
  const problems: string[] = [];
  let isRolledBack = false;
  try {
    await replaceData(first, others, source, log);
  } catch (error) {
    problems.push((error as Error).message);
    const unavailable = (): Error =>
      new Error([...problems, `The databases are unavailable. Fix the cause, then ${recoveryHint}`].join("\n"));
    // After a lost connection, the step may still be running on the server.
    if (safetyId === undefined || (error instanceof BackupCommandError && error.exitCode === SSH_FAILURE_EXIT_CODE))
      throw unavailable();
    log(`the restore failed; rolling back to backup ${safetyId}`);
    try {
      await stopDatabases(nodes);
      await replaceData(first, others, { id: safetyId }, log);
    } catch (rollbackError) {
      problems.push(`The rollback also failed: ${(rollbackError as Error).message}`);
      throw unavailable();
    }
    isRolledBack = true;
  }
  // Commits are safe once a second node has the data, so the others copy it while applications run.
  const waiting = [...others];
  while (waiting.length > 0) {
    const joinProblems = await joinNode(waiting.shift()!, log);
    problems.push(...joinProblems);
    if (joinProblems.length === 0) break;
  }

  // If an earlier restore was unfinished, the safety backup contains its partly loaded data.
  const staysLocked = isRolledBack && first.flags.some((flag) => flag.startsWith("shut"));
  const opened = staysLocked ? undefined : await first.run("physical open");
  if (opened && opened.code !== 0) problems.push(`Cannot end the lockout: ${opened.stderr.trim()}`);
  if (opened?.code === 0 && waiting.length > 0)
    log("the lockout has ended. If this command is interrupted now, run: ha-cluster verify --repair");
  for (const node of waiting) problems.push(...(await joinNode(node, log)));
  // If this fails, the backup timer starts the base backup.
  if (opened?.code === 0) await Promise.all(nodes.reachable.map((node) => node.run("physical archive")));
  const data = isRolledBack ? "The restore was rolled back to the previous data." : "All databases were restored.";
  const access =
    opened?.code === 0
      ? "Applications can connect again."
      : "Applications stay locked out until you run `ha-cluster restore --reopen` for each database.";
  if (problems.length > 0) throw new Error([...problems, `${data} ${access}`].join("\n"));
  log(`${data} ${access}`);
}

/** Returns the node that loads the backup. Throws if the state of the cluster does not allow a physical restore. */
export function chooseBootstrapNode({ reachable, errors }: BackupNodes, discard: boolean): BackupNode {
  if (errors.length > 0)
    throw new Error(
      `${errors.join("\n")}\nA physical restore needs all database servers. Start or replace them, or restore a single database with --database. Nothing was changed.`,
    );
  const writer = reachable.find(({ flags }) => flags.includes("writer"));
  if (!writer && !discard)
    throw new Error(
      "Cannot back up the current data, because no database server accepts writes. Find the cause with `ha-cluster verify`, or add --discard if you can afford to lose that data. Nothing was changed.",
    );
  return writer ?? reachable[0]!;
}

/** Saves the database of `nodes` from a physical backup as a dump, and returns the ID of the dump. */
export async function extractDatabaseDump(
  nodes: BackupNodes,
  { id, cluster, data, time }: BackupSnapshot,
  log: Log,
): Promise<string> {
  const node = chooseScratchNode(nodes);
  log(`dumping the database from backup ${id} on ${node.name}`);
  return parseNewSnapshotId(
    await runStep(node, `extract ${id} ${cluster} ${data} ${Math.floor(time.getTime() / 1000)}`, log),
  );
}

/**
 * Takes the safety backup, locks applications out of all databases, and saves what they wrote in between. A failure ends
 * the lockout.
 *
 * @returns the ID of the safety backup
 */
async function backUpAndLockOut(
  nodes: BackupNodes,
  retryCommand: string,
  { log, signal }: Omit<RestoreSettings, "discard">,
): Promise<string> {
  const discardHint = `If the current data cannot be backed up and you can afford to lose it, run: ${retryCommand} --discard`;
  const backupNode = chooseScratchNode(nodes);
  const save = async () => parseNewSnapshotId(await runStep(backupNode, "save", log));
  log(`backing up the current data on ${backupNode.name}`);
  const id = await save().catch((error: unknown) => {
    throw new Error(`${(error as Error).message}\n${discardHint}`, { cause: error });
  });
  signal.throwIfAborted();
  const writer = requireNodeWithRole("writer", nodes);
  const names = (await runBackupCommand(writer, "physical databases")).split(" ");
  const databases = names.map((name) => scopeNodesToDatabase(name, nodes));
  try {
    log("locking out applications, and saving their latest writes");
    for (const database of databases) await lockOutApplications(database);
    const completed = await backupNode.run(`physical complete ${id}`);
    if (completed.code === 0) return id;
    log(`${completed.stderr.trim()} Taking a second backup, which uploads only the changes.`);
    return await save();
  } catch (error) {
    let access = "Applications can connect again.";
    for (const database of databases)
      if (
        areApplicationsLockedOut(database) ||
        (await requireNodeWithRole("writer", database).run("resume")).code !== 0
      )
        access = "Applications stay locked out until you restore again or run `ha-cluster restore --reopen`.";
    throw new Error(`${(error as Error).message}\n${discardHint}\n${access}`, { cause: error });
  }
}

/** Tries twice, because a push may hold one server's lock while the other servers have already stopped. */
async function stopDatabases({ reachable }: BackupNodes): Promise<void> {
  const stop = () => runBackupCommandOnAll(reachable, "physical stop");
  await stop().catch(stop);
}

/** The other nodes keep their data until the first node runs with the restored data. */
async function replaceData(
  first: BackupNode,
  others: readonly BackupNode[],
  source: PhysicalRestoreSource,
  log: Log,
): Promise<void> {
  log(`starting ${first.name} with backup ${source.id}`);
  await runStep(first, `install ${formatSourceArguments(source)}`, log);
  await runBackupCommandOnAll(others, "physical erase");
}

/** Returns the error messages, which are empty if the node has joined. */
async function joinNode(node: BackupNode, log: Log): Promise<string[]> {
  log(`copying the data to ${node.name}`);
  return runStep(node, "join", log).then(
    () => [],
    (error: unknown) => [
      (error as Error).message,
      `${node.name} has not rejoined the cluster. Fix the cause, then run: ha-cluster verify --repair`,
    ],
  );
}

async function runStep(node: BackupNode, args: string, log: Log): Promise<string> {
  const output = await runBackupCommand(node, `physical ${args}`);
  if (output) log(output);
  return output;
}

const formatSourceArguments = ({ id, replay }: PhysicalRestoreSource): string =>
  replay
    ? [id, formatRecoveryTarget(replay.chain, replay.time), ...listLogPartsUntil(replay.chain, replay.time)].join(" ")
    : id;

/** Never says `--at latest`, because the failed restore may itself have extended the log. */
const formatRestoreCommand = ({ id, replay }: PhysicalRestoreSource): string =>
  `ha-cluster restore --from ${id}${replay ? ` --at ${formatIsoSecond(getRecoveryTime(replay.chain, replay.time) * 1000)}` : ""} --all-databases`;
