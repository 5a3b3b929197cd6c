import type { SshClient } from "../../clients/ssh/sshClient.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import { APP_DATABASE_NAME } from "../../core/tiers/database/users/users.ts";
import { findBackupById, formatUtc, getBackupStoreName, listBackups } from "../backup/list.ts";
import { type BackupServer, chooseScratchNode, hasBackups, requireNodeWithRole } from "../backup/nodes.ts";
import { findDatabaseServers } from "../sql/findDatabaseServers.ts";

export interface ExportSelection {
  database?: string;
  /** The ID of a backup. Without it, the live database is dumped. */
  from?: string;
  table?: string[];
  /** Whether to read from the writer, even if a replica is healthy. */
  writer?: boolean;
}

/** A dump that is ready to be started. */
export interface PlannedExport {
  description: string;
  /** Yields the gzipped dump, and throws at its end unless it is complete. */
  read: (signal: AbortSignal) => AsyncIterable<Buffer>;
}

/** Chooses the data and the server for an export. Throws if the selection is invalid. */
export async function planExport(
  fleet: Pick<SshClient, "run" | "readBytes">,
  machines: readonly BackupServer[],
  selection: ExportSelection,
): Promise<PlannedExport> {
  const { from, table: tables = [] } = selection;
  if (from !== undefined && !machines.some(hasBackups))
    throw new Error("This cluster has no backups. To export the live database, leave out --from.");
  const { engine, nodes } = await findDatabaseServers(fleet, machines);
  const backup = from === undefined ? undefined : findBackupById(from, await listBackups(nodes), engine);
  const database = selection.database ?? backup?.database ?? APP_DATABASE_NAME;
  if (backup && getBackupStoreName(backup))
    throw new Error(`Backup ${backup.id} is of ${backup.engine}, but only SQL databases can be exported.`);
  if (backup && !backup.isPhysical && backup.database !== database)
    throw new Error(`Backup ${backup.id} is of database ${backup.database}, not ${database}. Leave out --database.`);

  const { name } = selection.writer ? requireNodeWithRole("writer", nodes) : chooseScratchNode(nodes);
  const args = ["--engine", engine, "--database", database, "export", backup?.id ?? "live", ...tables];
  const script = `exec ${SERVER_SCRIPTS_DIR}/backup.sh ${args.map(quoteForShell).join(" ")}`;
  return {
    description: backup
      ? `database ${database} as of ${formatUtc(backup.time)}, from a scratch instance on ${name}`
      : `database ${database} from ${name}`,
    read: (signal) => fleet.readBytes(name, script, signal),
  };
}
