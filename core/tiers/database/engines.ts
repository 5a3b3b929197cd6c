import type { DatabaseCluster } from "./cluster.ts";
import type { DatabaseEngine } from "./engine.ts";
import { galera } from "./galera/galera.ts";
import { postgresql } from "./postgresql/postgresql.ts";

/** The supported database engines, keyed by their name in the stack file. */
export const DATABASE_ENGINES: Readonly<Record<string, DatabaseEngine>> = { galera, postgresql };

export function getDatabaseEngine({ engine }: { engine: string }): DatabaseEngine {
  const found = DATABASE_ENGINES[engine];
  if (!found) throw new Error(`unknown database engine ${engine}`);
  return found;
}

/** The name of the HAProxy backend for databases whose nodes elect the primary, such as PostgreSQL. */
export const ELECTED_WRITER_BACKEND = "database.writer";

/** Returns the name of the database's HAProxy backend. The suffix `.writer` means that only one server should be up. */
export function databaseBackendOf(cluster: { engine: string }): string {
  return getDatabaseEngine(cluster).writerSelection === "elected" ? ELECTED_WRITER_BACKEND : "database";
}

/** The HAProxy backend with all nodes, for read-only clients. */
export const READERS_BACKEND = "database.readers";

/** The database ports on the internal VIP. */
export function databasePortsOf({ port, readPort }: Pick<DatabaseCluster, "port" | "readPort">): number[] {
  return readPort === undefined ? [port] : [port, readPort];
}

/** An application's secret database credentials. They include the user name if it is derived from the password. */
export interface DatabaseCredentials {
  database?: string;
  user?: string;
  password: string;
}

export function databaseCredentialsOf(
  cluster: Pick<DatabaseCluster, "engine" | "user">,
  password: string,
): DatabaseCredentials {
  const user = getDatabaseEngine(cluster).deriveLoginName?.(cluster.user, password);
  return { password, ...(user !== undefined && { user }) };
}

/** Detects a deployed server's engine from its settings file, `/etc/ha-cluster/NAME`. */
export function detectDeployedDatabaseEngine(
  files: readonly { path: string }[],
): { name: string; engine: DatabaseEngine } | undefined {
  const found = Object.entries(DATABASE_ENGINES).find(([name]) =>
    files.some(({ path }) => path === `/etc/ha-cluster/${name}`),
  );
  return found && { name: found[0], engine: found[1] };
}
