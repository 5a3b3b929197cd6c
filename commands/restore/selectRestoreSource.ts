import { sortUnique } from "../../core/base/collections.ts";
import { formatUtc } from "../../core/base/format.ts";
import { APP_DATABASE_NAME } from "../../core/tiers/database/users/users.ts";
import {
  type BackupSnapshot,
  fetchSnapshotsJson,
  findBackupById,
  getBackupStoreName,
  listBackups,
  parseBackups,
} from "../backup/list.ts";
import { type BackupNodes, runBackupCommand, scopeNodesToDatabase } from "../backup/nodes.ts";
import {
  createPointInTimeBackup,
  getRecoveryTime,
  parseLogChains,
  type RecoveryTarget,
  requireLogChainForTime,
  type TransactionLogChain,
  uploadLatestLogs,
} from "../backup/pointInTime.ts";
import { findLatestData, requireOnlyDataSet } from "./findLatestData.ts";
import { extractDatabaseDump, type PhysicalRestoreSource } from "./restorePhysical.ts";

/** The options of `ha-cluster restore` that select the data. At least one of `from` and `time` is set. */
export interface RestoreSelection {
  from?: string;
  /** The value of `--at`. */
  time?: RecoveryTarget | undefined;
  database?: string;
  allDatabases?: boolean;
  asCopy?: boolean;
}

/** The options do not apply to the kind of backup that they select. */
export class RestoreSelectionError extends Error {}

type RestoreSource = BackupSnapshot & PhysicalRestoreSource;

/**
 * Returns the backup to restore. A single database can only be restored from a dump, so this first creates that dump if
 * the data is in a physical backup or in the transaction log.
 */
export async function selectRestoreSource(
  nodes: BackupNodes,
  engine: string,
  { from, time, database, allDatabases = false, asCopy = false }: RestoreSelection,
  log: (text: string) => void,
): Promise<RestoreSource> {
  if (time === "latest") await uploadLatestLogs(nodes, log);
  const json = await fetchSnapshotsJson(nodes);
  const [backups, chains] = [parseBackups(json), parseLogChains(json)];
  const named = from === undefined ? undefined : findBackupById(from, backups, engine);
  const isDumpNamed = named !== undefined && !named.isPhysical;
  const isStoreNamed = named !== undefined && getBackupStoreName(named) !== undefined;
  if (isDumpNamed && database !== undefined && (time === undefined || isStoreNamed))
    throw new RestoreSelectionError(
      `--database cannot be used with --from ${named.id}, because that backup belongs to one database`,
    );
  const needsDump = (isDumpNamed && !allDatabases) || asCopy || database !== undefined;
  const databaseName = database ?? named?.database ?? APP_DATABASE_NAME;
  const scoped = scopeNodesToDatabase(databaseName, nodes);
  const findNewBackup = async (id: string) => findBackupById(id, await listBackups(nodes), engine);
  const checkScope = async (isPhysical = false): Promise<void> => {
    if (allDatabases && !isPhysical)
      throw new RestoreSelectionError(
        "--all-databases needs a physical backup, but this data is backed up as dumps. Restore one database at a time",
      );
    if (isPhysical && !needsDump && !allDatabases) await requireSingleDatabase(nodes);
  };
  const useBackup = async (backup: BackupSnapshot): Promise<RestoreSource> => {
    await checkScope(backup.isPhysical);
    return backup.isPhysical && needsDump ? findNewBackup(await extractDatabaseDump(scoped, backup, log)) : backup;
  };
  const useLog = async (chain: TransactionLogChain, target: RecoveryTarget): Promise<RestoreSource> => {
    await checkScope(chain.isPhysical);
    if (needsDump || !chain.isPhysical) return findNewBackup(await createPointInTimeBackup(scoped, target, chain, log));
    const recoveredAt = new Date(getRecoveryTime(chain, target) * 1000);
    return { ...(await findNewBackup(chain.base)), time: recoveredAt, replay: { chain, time: target } };
  };

  if (time === undefined) {
    const source = await useBackup(named!);
    const latest = findLatestData(backups, chains, named!, databaseName);
    if (latest?.chain && latest.time > named!.time)
      log(
        `The transaction log reaches further than this backup, to ${formatUtc(latest.time)}. To restore the later writes too, add: --at latest`,
      );
    return source;
  }
  if (time === "latest") {
    const dataSet = named ?? requireOnlyDataSet(json);
    const latest = findLatestData(backups, chains, dataSet, databaseName);
    if (!latest)
      throw new Error(
        `Cluster ${dataSet.cluster} has no scheduled or manual backup of ${databaseName}. Choose an ID from \`ha-cluster backup list\`, and leave out --at.`,
      );
    return latest.chain ? useLog(latest.chain, time) : useBackup(findBackupById(latest.backup.id, backups, engine));
  }
  if (isStoreNamed)
    throw new Error(`${named.engine} does not support point-in-time recovery. Use --from without --at.`);
  return useLog(await requireLogChainForTime(nodes, time, named?.data, log), time);
}

/** Refuses to rewind databases that the operator may not have in mind. Every node is asked, because some may be down. */
async function requireSingleDatabase({ reachable }: BackupNodes): Promise<void> {
  const outputs = await Promise.all(reachable.map((node) => runBackupCommand(node, "physical databases all")));
  const names = sortUnique(outputs.join(" ").match(/\S+/g) ?? []);
  if (names.length > 1)
    throw new RestoreSelectionError(
      `a physical restore rewinds every database, and this cluster has several: ${names.join(", ")}. Choose one with --database NAME, or add --all-databases`,
    );
}

const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
const TIMESTAMP = /^(.+?)(?:T| +)(\d?\d:\d\d:\d\d)(?:[.,](\d+))? *(Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?)?$/;

/**
 * Parses the value of `--at` into whole seconds since the epoch. A fraction is rounded down, so that the restore never
 * includes a statement that ran at the given time.
 *
 * @param log is told how a time without a zone, or with a fraction, was read
 */
export function parseRecoveryTime(input: string, log: (text: string) => void, now = new Date()): number {
  const [, date = "", time = "", fraction, zone, hours = "+00", minutes = "00"] = TIMESTAMP.exec(input.trim()) ?? [];
  const local = `${toIsoDate(date, now)}T${time.padStart(8, "0")}`;
  let instant: Temporal.Instant;
  try {
    instant = Temporal.Instant.from(`${local}${hours}:${minutes}`);
  } catch (cause) {
    throw new Error(
      `Invalid --at ${input}: expected a date and time, in UTC or with a numeric offset, such as '2026-12-27 14:05:00 UTC' or 2026-12-27T15:05:00+01:00`,
      { cause },
    );
  }
  if (zone === undefined) log(`--at has no time zone, so it is read as ${local.replace("T", " ")} UTC.`);
  if (Number(fraction) > 0) log("--at is rounded down to a whole second.");
  return instant.epochMilliseconds / 1000;
}

/** Converts the dates of the binary log (`#270102`) and journalctl (`Sat 2027-01-02`, or `Jan 02` of the past year). */
function toIsoDate(date: string, now: Date): string {
  const [, monthName = "", day = ""] = /^(\w{3}) +(\d?\d)$/.exec(date) ?? [];
  const month = MONTHS.indexOf(monthName) + 1;
  if (month === 0) return date.replace(/^[A-Z][a-z]{2} /, "").replace(/^#?(\d\d)(\d\d)(\d\d)$/, "20$1-$2-$3");
  // East of Greenwich, it may already be tomorrow.
  const tomorrow = new Date(now.getTime() + 86_400_000);
  const monthAndDay = `${String(month).padStart(2, "0")}-${day.padStart(2, "0")}`;
  return `${tomorrow.getUTCFullYear() - Number(monthAndDay > tomorrow.toISOString().slice(5, 10))}-${monthAndDay}`;
}
