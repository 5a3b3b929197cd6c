import { formatColumns, formatUtc } from "../../core/base/format.ts";
import { APP_DATABASE_NAME } from "../../core/tiers/database/users/users.ts";
import {
  type BackupSnapshot,
  getBackupStoreName,
  isCreatedByRestore,
  parseBackups,
  parseResticSnapshots,
} from "../backup/list.ts";
import type { TransactionLogChain } from "../backup/pointInTime.ts";

type LatestData = { time: Date } & ({ chain: TransactionLogChain } | { chain?: undefined; backup: BackupSnapshot });

/**
 * Finds the newest data of a database or store: the end of a log, or a backup that is newer than every log.
 *
 * @param dataSet any snapshot of the cluster whose data is wanted
 */
export function findLatestData(
  backups: readonly BackupSnapshot[],
  chains: readonly TransactionLogChain[],
  dataSet: BackupSnapshot,
  database: string,
): LatestData | undefined {
  const candidates: LatestData[] = [
    ...backups
      .filter((each) => each.data === dataSet.data && each.engine === dataSet.engine && !isCreatedByRestore(each))
      .filter((each) => each.isPhysical ?? each.database === database)
      .map((backup) => ({ time: backup.time, backup })),
    ...chains
      .filter(({ data }) => data === dataSet.data)
      .map((chain) => ({ time: new Date(chain.until * 1000), chain })),
  ];
  return candidates.toSorted((a, b) => a.time.getTime() - b.time.getTime()).at(-1);
}

/**
 * Returns a snapshot of the only cluster whose databases are in the repository. Refuses to choose among several, because
 * after a disaster the newest data is the rebuilt cluster's empty database.
 *
 * @param json the output of `restic snapshots --json`
 */
export function requireOnlyDataSet(json: string): BackupSnapshot {
  const snapshots = parseResticSnapshots(json).filter((each) => getBackupStoreName(each) === undefined);
  const dataIds = [...new Set(snapshots.map(({ data }) => data))];
  if (dataIds.length === 0)
    throw new Error("The repository has no database backups. Check `backup.path` in the stack file.");
  if (dataIds.length === 1) return snapshots[0]!;
  const backups = parseBackups(json).filter((each) => !isCreatedByRestore(each) && each.database === APP_DATABASE_NAME);
  const rows = dataIds.map((dataId) => {
    const own = snapshots.filter(({ data }) => data === dataId);
    const id = backups.findLast(({ data }) => data === dataId)?.id;
    return [
      id === undefined ? "(no backup yet)" : `--from ${id}`,
      `cluster ${own[0]!.cluster}, ${formatUtc(own[0]!.time)} to ${formatUtc(own.at(-1)!.time)}`,
    ];
  });
  throw new Error(
    [
      "The repository holds the data of several clusters. A rebuilt cluster counts as a new one. Choose one with --from:",
      ...formatColumns(rows).map((row) => `  ${row}`),
    ].join("\n"),
  );
}
