import type { DatabaseCluster } from "./cluster";
import type { Engine } from "./engine";
import { galera } from "./galera/galera";
import { postgresql } from "./postgresql/postgresql";

/** By the names that stack files have for them. */
export const ENGINES: Readonly<Record<string, Engine>> = { galera, postgresql };

export function engineOf({ engine }: { engine: string }): Engine {
  const found = ENGINES[engine];
  if (!found) throw new Error(`no database engine ${engine}`);
  return found;
}

/** Of databases that elect their writer. */
export const ELECTED_BACKEND = "database.writer";

/** In haproxy. Whoever reads statistics sees by the name how many are to be up, as of stores. */
export function databaseBackendOf(cluster: { engine: string }): string {
  return engineOf(cluster).writer === "elected" ? ELECTED_BACKEND : "database";
}

/** Of all nodes, for those who only read. */
export const READERS_BACKEND = "database.readers";

/** The ports of the internal VIP that lead to the databases. */
export function portsOf({ port, readPort }: Pick<DatabaseCluster, "port" | "readPort">): number[] {
  return readPort === undefined ? [port] : [port, readPort];
}

/** What is secret of an application's account: its user too, where that goes with the password. */
export interface Account {
  user?: string;
  password: string;
}

export function accountOf(cluster: Pick<DatabaseCluster, "engine" | "user">, password: string): Account {
  const user = engineOf(cluster).loginOf?.(cluster.user, password);
  return { password, ...(user !== undefined && { user }) };
}

/** What a machine is that was pushed to, by the name and the file of its own that every engine has. */
export function deployedEngine<File extends { path: string }>(
  files: readonly File[],
): { name: string; engine: Engine; facts: File } | undefined {
  return Object.entries(ENGINES).flatMap(([name, engine]) => {
    const facts = files.find(({ path }) => path === `/etc/ha-cluster/${name}`);
    return facts ? { name, engine, facts } : [];
  })[0];
}
