import type { DatabaseCluster } from "../cluster.ts";
import { APP_DATABASE_NAME, type DatabaseAccess } from "./users.ts";

/** The value of a group's `database` that gives it no account. */
export const NO_DATABASE = "none";

/** No user in the stack file may have this suffix, so the server scripts recognize the accounts by it. */
const ACCOUNT_SUFFIX = "_owner";

/** A database, and the account with a derived password that has all privileges in it. */
export type GroupAccount = Pick<DatabaseCluster, "database" | "user">;

/** Returns the account of an application group. Groups that name the same database share it. */
export function findGroupAccount({
  database = APP_DATABASE_NAME,
}: {
  database?: string | undefined;
}): GroupAccount | undefined {
  if (database === NO_DATABASE) return undefined;
  return { database, user: database === APP_DATABASE_NAME ? database : database + ACCOUNT_SUFFIX };
}

/** Returns the group's database, unless that is the built-in one. */
export function findOwnDatabase({ database }: { database?: string | undefined }): string | undefined {
  return database === APP_DATABASE_NAME || database === NO_DATABASE ? undefined : database;
}

export function isGroupAccount({ name }: { name: string }): boolean {
  return name.endsWith(ACCOUNT_SUFFIX);
}

/** Lists the names of the groups' accounts, without the built-in one. */
export function listGroupAccountNames(access: DatabaseAccess | undefined): string[] {
  return (access?.users ?? []).filter(isGroupAccount).map(({ name }) => name);
}
