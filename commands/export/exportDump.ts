import { randomBytes } from "node:crypto";
import { createWriteStream, openSync, renameSync, rmSync } from "node:fs";
import type { Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import type { SshClient } from "../../clients/ssh/sshClient.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { formatUtc } from "../../core/base/format.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import { APP_DATABASE_NAME } from "../../core/tiers/database/users/users.ts";
import { findBackupById, getBackupStoreName, listBackups } from "../backup/list.ts";
import { type BackupServer, chooseScratchNode, hasBackups, requireNodeWithRole } from "../backup/nodes.ts";
import { findDatabaseServers } from "../sql/databaseAccess.ts";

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

/** More than the closing statements and comments of any dump. */
const TRAILER_BYTES = 4096;

/** Unpacks a gzipped dump into a stream, which it leaves open. If `dump` throws, the output lacks the closing comment. */
export function writeDumpToStream(dump: AsyncIterable<Buffer>, output: Writable): Promise<void> {
  return pipeline(dump, createGunzip({ chunkSize: 1 << 16 }), holdBackTrailer, output, { end: false });
}

/**
 * Writes a gzipped dump to a file that only its owner can read, and unpacks it unless the name ends in `.gz`. The file
 * appears, or replaces an older one, only once it is complete.
 */
export async function writeDumpToFile(dump: AsyncIterable<Buffer>, file: string): Promise<void> {
  const partial = `${file}.${randomBytes(4).toString("hex")}.partial`;
  const output = createWriteStream(partial, { fd: openSync(partial, "wx", 0o600), flush: true });
  try {
    if (file.endsWith(".gz")) await pipeline(dump, holdBackTrailer, output);
    else await pipeline(dump, createGunzip({ chunkSize: 1 << 16 }), holdBackTrailer, output);
    renameSync(partial, file);
  } finally {
    rmSync(partial, { force: true });
  }
}

/** The server can still reject a dump after its last byte, for example if a restore has begun in the meantime. */
async function* holdBackTrailer(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
  let held = Buffer.alloc(0);
  for await (const chunk of chunks) {
    held = Buffer.concat([held, chunk]);
    if (held.length > TRAILER_BYTES) yield held.subarray(0, -TRAILER_BYTES);
    held = held.subarray(-TRAILER_BYTES);
  }
  yield held;
}
