import { formatColumns, formatUtc } from "../../core/base/format.ts";
import { PROTOCOL_TOKENS } from "../../core/push/scriptConstants.ts";
import { type BackupNodes } from "./nodes.ts";
import { STORAGE_BACKUP_NAME } from "../../core/tiers/backup/proxy.ts";
import { APP_DATABASE_NAME } from "../../core/tiers/database/users/users.ts";
import { STORES } from "../../core/tiers/store/stores.ts";

/** A restic snapshot: either a backup or a segment of a transaction log. */
export interface ResticSnapshot {
  /** The short restic snapshot ID: eight hexadecimal digits. */
  id: string;
  time: Date;
  /** The name of the cluster that created the snapshot. */
  cluster: string;
  /** The database engine or data store that the snapshot was taken from. */
  engine: string;
  /** The ID of the cluster's data set. It distinguishes a cluster from a rebuilt one with the same name. */
  data: string;
  /** The reason for the snapshot, such as `schedule` or `operator`. */
  why: string;
  /** The database that was backed up. Not meaningful for physical backups and transaction log segments. */
  database: string;
  /** Set for a physical backup, which contains all databases, unless it is only the base of a log. */
  isPhysical?: true;
  tags: Partial<Record<string, string>>;
}

/** A physical backup, or a dump of one database or store. */
export type BackupSnapshot = Omit<ResticSnapshot, "tags">;

const BACKUP_REASON_LABELS: Record<string, string> = {
  schedule: "scheduled",
  operator: "manual",
  restore: "before a restore",
  moment: "from the log",
  extract: "from a physical backup",
};

/** Lists all backups in the repository, oldest first. */
export async function listBackups(nodes: BackupNodes): Promise<BackupSnapshot[]> {
  return parseBackups(await fetchSnapshotsJson(nodes));
}

/**
 * Returns the JSON of `restic snapshots` from the first node that can read the repository. A node that has lost its
 * data can still do so. Throws with the error of every node if none can.
 */
export async function fetchSnapshotsJson({ reachable, errors: silent }: BackupNodes): Promise<string> {
  const errors = [...silent];
  for (const { name, run } of reachable) {
    const { code, stdout, stderr } = await run("list");
    if (code === 0) return stdout;
    errors.push(`${name}: ${stderr.trim().replaceAll(/\s*\n/g, " ")}`);
  }
  throw new Error(["Cannot read the backup repository (docs/backups.md):", ...errors].join("\n"));
}

export function parseBackups(json: string): BackupSnapshot[] {
  return parseResticSnapshots(json).filter(({ why }) => why !== "base" && why !== "logs");
}

/** Parses the output of `restic snapshots --json`, which is `null` for an empty repository. */
export function parseResticSnapshots(json: string): ResticSnapshot[] {
  const all = JSON.parse(json) as
    { id: string; time: string; hostname: string; paths?: string[]; tags: string[] }[] | null;
  return (all ?? [])
    .map(({ id, time, hostname, paths = [], tags: rawTags }) => {
      const tags: ResticSnapshot["tags"] = Object.fromEntries(
        rawTags.map((each) => each.split("=").map(sanitizeSnapshotMetadata) as [string, string]),
      );
      const { engine = "", data = "", why = "" } = tags;
      const database = /^\/dump-(\w+)\.sql$/.exec(paths.join())?.[1] ?? APP_DATABASE_NAME;
      return {
        id: id.slice(0, 8),
        time: new Date(time),
        cluster: sanitizeSnapshotMetadata(hostname),
        engine,
        data,
        why,
        database,
        ...(paths.includes(`/${PROTOCOL_TOKENS.PHYSICAL_FILE}`) && why !== "base" && { isPhysical: true as const }),
        tags,
      };
    })
    .sort((a, b) => a.time.getTime() - b.time.getTime());
}

/**
 * Replaces unsafe characters. Any server that ever had the repository key can write tags and host names, and they end
 * up in terminal output and shell commands.
 */
const sanitizeSnapshotMetadata = (text: string): string => text.replaceAll(/[^\w.-]/g, "_");

/** Returns the store that a backup belongs to, or undefined for a database backup. */
export const getBackupStoreName = ({ engine }: BackupSnapshot): string | undefined =>
  Object.hasOwn(STORES, engine) || engine === STORAGE_BACKUP_NAME ? engine : undefined;

export const isCreatedByRestore = ({ why }: BackupSnapshot): boolean => ["restore", "moment", "extract"].includes(why);

/**
 * Selects the newest backup of each database, or of `store`, from the cluster that backed up most recently. Backups
 * created by a restore are ignored.
 */
export function selectLatestBackups(snapshots: readonly BackupSnapshot[], store?: string): BackupSnapshot[] {
  const candidates = snapshots.filter((each) => getBackupStoreName(each) === store && !isCreatedByRestore(each));
  const clusterBackups = candidates.filter(({ data }) => data === candidates.at(-1)!.data);
  const newest = clusterBackups.at(-1);
  if (newest?.isPhysical) return [newest];
  return [...new Map(clusterBackups.map((each) => [each.database, each])).values()];
}

/** Formats backups as a table grouped by cluster. The cluster with the newest backup comes last. */
export function formatBackupTable(snapshots: readonly BackupSnapshot[]): string {
  const clusters = [...new Set(snapshots.map(({ data }) => data).reverse())].reverse();
  const parts = clusters.map((data) => {
    const clusterBackups = snapshots.filter((each) => each.data === data);
    const hasMultipleDatabases = clusterBackups.some(
      ({ database, isPhysical }) => isPhysical ?? database !== APP_DATABASE_NAME,
    );
    const rows = formatColumns(
      clusterBackups.map(({ id, time, database, isPhysical, why }) => [
        id,
        formatUtc(time),
        ...(hasMultipleDatabases ? [isPhysical ? "all databases (physical)" : database] : []),
        BACKUP_REASON_LABELS[why] ?? why,
      ]),
    );
    return [
      `cluster ${clusterBackups[0]!.cluster} (${clusterBackups[0]!.engine}, data ${data})`,
      ...rows.map((row) => `  ${row}`),
    ].join("\n");
  });
  return parts.join("\n\n") || "There are no backups yet. To create one, run: ha-cluster backup now";
}

/**
 * Finds a backup by ID. Throws if it does not exist, or if it is a database backup from an engine other than `engine`.
 */
export function findBackupById(id: string, snapshots: readonly BackupSnapshot[], engine: string): BackupSnapshot {
  const found = snapshots.find((each) => each.id === id);
  if (!found) throw new Error(`Backup ${id} does not exist. Available backups:\n${formatBackupTable(snapshots)}`);
  if (found.engine !== (getBackupStoreName(found) ?? engine))
    throw new Error(
      `Backup ${id} is from ${found.engine}, but this cluster runs ${engine}. Restore it into a cluster with \`database.engine: ${found.engine}\`.`,
    );
  return found;
}
