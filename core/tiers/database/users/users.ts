import { createHash } from "node:crypto";
import { type ConfigFile, file, secretFile } from "../../../base/file";

/** The database that every cluster has, and the account of which applications are told. */
export const OWN = "app";

/** What there is beside these; see docs/databases-and-users.md. All lists are sorted. */
export interface Access {
  databases: string[];
  users: User[];
}

export interface User {
  name: string;
  /** Those that it writes are among them. */
  reads: string[];
  writes: string[];
}

export const USERS_FACTS = "/etc/ha-cluster/database-users";

export function usersFiles(access: Access | undefined): ConfigFile[] {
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
  return [file(USERS_FACTS, `${lines.join("")}LIST=${markOf(access)}\n`)];
}

/** @param text of {@link USERS_FACTS}; empty where there is none */
export function accessIn(text: string): Access {
  const list = (key: string): string[] => new RegExp(`^${key}="(.+)"$`, "m").exec(text)?.[1]!.split(" ") ?? [];
  const users = list("USERS").map((name) => ({ name, reads: list(`READS_${name}`), writes: list(`WRITES_${name}`) }));
  return { databases: list("DATABASES"), users };
}

/** @param passwords by user */
export function usersSecretFiles(access: Access | undefined, passwords: Record<string, string> = {}): ConfigFile[] {
  if (!access) return [];
  const lines = Object.entries(passwords).map(([name, password]) => `PASSWORD_${name}=${password}\n`);
  return [secretFile("/etc/ha-cluster/secrets/database-users", `${lines.join("")}FOR=${markOf(access)}\n`)];
}

/** See users_agree in node/database-users.sh. */
function markOf(access: Access): string {
  return createHash("sha256").update(JSON.stringify(access)).digest("hex").slice(0, 12);
}

/** What is not as pushed of all that may log in. @param said by an engine's `visitors/look.sh` */
export function accountsAstray(said: ReadonlyMap<string, string>): Record<"what" | "expected" | "found", string>[] {
  return Object.entries({ account: "the application's account", users: "databases and users" }).flatMap(
    ([key, what]) => {
      const found = said.get(key);
      return found ? { what, expected: "as pushed", found } : [];
    },
  );
}
