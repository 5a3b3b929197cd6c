import { hash } from "node:crypto";
import { type ConfigFile, file, secretFile } from "../../../base/file.ts";

/** The name of the database that every cluster has, and of the account that applications use. */
export const APP_DATABASE_NAME = "app";

/** The additional databases and users; see docs/database-settings.md. All lists are sorted. */
export interface DatabaseAccess {
  databases: string[];
  users: DatabaseUser[];
}

export interface DatabaseUser {
  name: string;
  /** The databases that the user may read, including those in `writes`. */
  reads: string[];
  writes: string[];
}

export const DATABASE_USERS_FILE = "/etc/ha-cluster/database-users";

export function renderDatabaseUserFiles(access: DatabaseAccess | undefined): ConfigFile[] {
  if (!access) return [];
  const lists: [string, string[]][] = [
    ["DATABASES", access.databases],
    ["USERS", access.users.map(({ name }) => name)],
    ...access.users.flatMap(({ name, reads, writes }): [string, string[]][] => [
      [`READS_${name}`, reads],
      [`WRITES_${name}`, writes],
    ]),
  ];
  const lines = lists.map(([key, names]) => `${key}="${names.join(" ")}"\n`);
  return [file(DATABASE_USERS_FILE, `${lines.join("")}LIST=${hashDatabaseAccess(access)}\n`)];
}

/** Reads the additional databases and users from the settings in {@link DATABASE_USERS_FILE}. */
export function parseDatabaseAccess(settings: Partial<Record<string, string>>): DatabaseAccess {
  const list = (key: string): string[] => settings[key]?.split(" ").filter(Boolean) ?? [];
  const users = list("USERS").map((name) => ({ name, reads: list(`READS_${name}`), writes: list(`WRITES_${name}`) }));
  return { databases: list("DATABASES"), users };
}

/** Renders the secret file with the additional database users' passwords. `passwords` is keyed by user name. */
export function renderDatabaseUserPasswordFiles(
  access: DatabaseAccess | undefined,
  passwords: Record<string, string> = {},
): ConfigFile[] {
  if (!access) return [];
  const lines = Object.entries(passwords).map(([name, password]) => `PASSWORD_${name}=${password}\n`);
  return [secretFile("/etc/ha-cluster/secrets/database-users", `${lines.join("")}FOR=${hashDatabaseAccess(access)}\n`)];
}

/** A fingerprint that shows whether the user list and the passwords belong together; see passwords_match_user_list in database-users.sh. */
function hashDatabaseAccess(access: DatabaseAccess): string {
  return hash("sha256", JSON.stringify(access)).slice(0, 12);
}

/**
 * Lists the database accounts that differ from the deployed configuration. `facts` is the output of the database
 * engine's `on-demand/inspect.sh`.
 */
export function findAccountDrift(facts: ReadonlyMap<string, string>): Record<"what" | "expected" | "found", string>[] {
  return Object.entries({ account: "the application's account", users: "databases and users" }).flatMap(
    ([key, what]) => {
      const found = facts.get(key);
      return found ? { what, expected: "as pushed", found } : [];
    },
  );
}
