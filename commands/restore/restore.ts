import { PROTOCOL_TOKENS } from "../../core/push/scriptConstants.ts";
import { SSH_FAILURE_EXIT_CODE } from "../../clients/ssh/sshClient.ts";
import {
  runBackupCommand,
  runBackupCommandOnAll,
  type BackupNode,
  type BackupNodes,
  chooseScratchNode,
  requireNodeWithRole,
  describeBackupFailure,
} from "../backup/nodes.ts";
import { STORAGE_BACKUP_NAME } from "../../core/tiers/backup/proxy.ts";

/** The exit code of `backup.sh replace` when it fails before changing any data. */
const EXIT_DATA_UNCHANGED = 3;

/** The exit code of `backup.sh replace` when it fails, and has loaded the safety backup instead. */
const EXIT_ROLLED_BACK = 4;

/**
 * Error texts that mean the disk is too full for a test restore. Some server scripts print "no room" instead of the
 * error code.
 */
const DISK_FULL_ERROR_TEXTS = [PROTOCOL_TOKENS.SCRATCH_FULL_CODE, "no room"];

export const isScratchDiskFull = (error: string): boolean => DISK_FULL_ERROR_TEXTS.some((text) => error.includes(text));

export interface RestoreSettings {
  discard: boolean;
  log: (text: string) => void;
  signal: AbortSignal;
}

/**
 * Replaces the database or store of `nodes` with a backup. All possible checks run before applications are locked out.
 *
 * @param skipTestRestore only read the backup beforehand, instead of test-restoring it into a scratch instance
 * @param discard do not back up the current data first, so that a failed restore cannot be rolled back
 * @param signal aborts the restore until applications are locked out, and is ignored afterwards
 * @throws with the state of the data and the next step
 */
export async function restoreFromBackup(
  nodes: BackupNodes,
  id: string,
  { skipTestRestore, discard, log, signal }: RestoreSettings & { skipTestRestore: boolean },
): Promise<void> {
  const writer = requireNodeWithRole("writer", nodes);
  if (nodes.store === STORAGE_BACKUP_NAME) return restoreSharedFiles(writer, id, { discard, log, signal });
  const target = nodes.store === undefined ? "database" : "store";
  const retryCommand = `ha-cluster restore --from ${id}`;
  /**
   * Builds the error for a failure that left the previous data in place. An earlier or concurrent restore may have left
   * partial data, in which case applications stay locked out.
   */
  const abortUnchanged = async (cause: string, state = "is unchanged"): Promise<Error> => {
    const resumed = areApplicationsLockedOut(nodes) ? undefined : await writer.run("resume");
    if (resumed?.code === 0) {
      const message = `${cause}\nThe ${target} ${state}.`;
      return new Error(`${message} ${(await unblockStoreReplicaClients(nodes)) ?? "Applications can connect again."}`);
    }
    const status = resumed
      ? `This restore changed nothing, but access could not be reopened: ${describeBackupFailure(writer, resumed)}\n`
      : `The ${target} ${state}. `;
    return new Error(
      `${cause}\n${status}Applications stay locked out until you run \`${retryCommand}\` or \`ha-cluster restore --reopen\`.`,
    );
  };

  const testNode = skipTestRestore ? writer : chooseScratchNode(nodes);
  log(`${skipTestRestore ? "reading" : "test-restoring"} backup ${id} on ${testNode.name}`);
  await runBackupCommand(testNode, `${skipTestRestore ? "read" : "try"} ${id}`).catch((error: unknown) => {
    const { message } = error as Error;
    const hint = isScratchDiskFull(message)
      ? ` To restore without a scratch instance, run: ${retryCommand} --skip-test-restore`
      : "";
    throw new Error(`${message}\nNothing was changed.${hint}`);
  });
  signal.throwIfAborted();
  log("locking out applications");
  try {
    await lockOutApplications(nodes);
  } catch (error) {
    throw await abortUnchanged((error as Error).message);
  }
  log(discard ? "restoring" : `backing up the current ${target}, then restoring`);
  const result = await writer.run(`replace ${id}${discard ? " discard" : ""}`);
  if (result.code === 0) {
    log(result.stdout.trimEnd());
    const stillLocked = await unblockStoreReplicaClients(nodes);
    if (stillLocked !== undefined) throw new Error(stillLocked);
    return;
  }
  const cause = describeBackupFailure(writer, result);
  if (result.code === EXIT_ROLLED_BACK) throw await abortUnchanged(cause, "was rolled back to its previous data");
  if (result.code === EXIT_DATA_UNCHANGED)
    throw await abortUnchanged(
      discard
        ? cause
        : `${cause}\nIf the current data cannot be backed up and you can afford to lose it, run: ${retryCommand} --discard`,
    );
  const delayNote = nodes.store === undefined ? "" : " ten minutes after the restore has finished";
  if (result.code === SSH_FAILURE_EXIT_CODE)
    throw new Error(
      `${cause}\nRun \`ha-cluster verify\`${delayNote} to see whether applications are still locked out. If they stay locked out, run: ${retryCommand}`,
    );
  throw new Error(
    `${cause}\nThe ${target} is only partly restored, so applications stay locked out. Fix the cause, then run: ${retryCommand}\nTo roll back instead, restore another backup from: ha-cluster backup list`,
  );
}

/** Restores the shared storage. Applications keep their access: the lockout command (`shut`) only marks the restore as unfinished. */
async function restoreSharedFiles(
  primary: BackupNode,
  id: string,
  { discard, log, signal }: RestoreSettings,
): Promise<void> {
  const retryCommand = `ha-cluster restore --from ${id}`;
  log(`reading backup ${id} on ${primary.name}`);
  await runBackupCommand(primary, `read ${id}`).catch((error: unknown) => {
    throw new Error(`${(error as Error).message}\nNothing was changed.`);
  });
  signal.throwIfAborted();
  log(discard ? "restoring" : "backing up the current files, then restoring");
  await runBackupCommand(primary, "shut");
  const result = await primary.run(`replace ${id}${discard ? " discard" : ""}`);
  if (result.code === 0) {
    log(result.stdout.trimEnd());
    return;
  }
  const cause = describeBackupFailure(primary, result);
  const isRolledBack = result.code === EXIT_ROLLED_BACK;
  const isIntact =
    (isRolledBack || result.code === EXIT_DATA_UNCHANGED) &&
    !primary.flags.includes("shut") &&
    (await primary.run("resume")).code === 0;
  const state = isIntact
    ? `The shared folders ${isRolledBack ? "were rolled back to their previous files" : "are unchanged"}.`
    : `The shared folders may be only partly restored, and are not backed up until a restore finishes. Run: ${retryCommand}`;
  const discardHint =
    result.code === EXIT_DATA_UNCHANGED && !discard
      ? `\nIf the current files cannot be backed up and you can afford to lose them, run: ${retryCommand} --discard`
      : "";
  throw new Error(`${cause}\n${state}${discardHint}`);
}

/** Blocks new application connections, and closes the open ones on every node. */
export async function lockOutApplications(nodes: BackupNodes): Promise<void> {
  await runBackupCommand(requireNodeWithRole("writer", nodes), "shut");
  await runBackupCommandOnAll(nodes.reachable, "disconnect");
}

/** Whether a restore or import was blocking application connections when the nodes were queried. */
export function areApplicationsLockedOut(nodes: BackupNodes): boolean {
  return (nodes.store === undefined ? [requireNodeWithRole("writer", nodes)] : nodes.reachable).some(({ flags }) =>
    flags.includes("shut"),
  );
}

/** Lets applications connect again, regardless of the state of the data. Throws while a restore is running. */
export async function readmitApplications(nodes: BackupNodes): Promise<void> {
  await runBackupCommand(requireNodeWithRole("writer", nodes), "open");
  const stillLocked = await unblockStoreReplicaClients(nodes);
  if (stillLocked !== undefined) throw new Error(stillLocked);
}

/** Unblocks application connections on a data store's replicas. Returns an error message if any stay blocked. */
async function unblockStoreReplicaClients({ store, reachable }: BackupNodes): Promise<string | undefined> {
  const replicas = store === undefined ? [] : reachable.filter(({ flags }) => !flags.includes("writer"));
  const stillLocked = await Promise.all(
    replicas.map(async ({ name, run }) => ((await run("follow")).code === 0 ? [] : name)),
  );
  if (stillLocked.flat().length === 0) return undefined;
  return `Applications are still locked out of ${stillLocked.flat().join(" and ")}. Each server reopens within ten minutes of becoming reachable, or when you run: ha-cluster restore --reopen`;
}
