import type { Plan } from "../../../plan/plan.ts";
import { isGroupAccount } from "../users/groupAccounts.ts";
import { parseDatabaseAccess, type DatabaseUser, DATABASE_USERS_FILE } from "../users/users.ts";
import type { Deployed } from "../../../state/deployed.ts";

/**
 * Summary lines for added and removed databases and users, and for changed privileges. Printed until every node is
 * updated.
 */
export function describeUserChanges(
  { database }: Pick<Plan, "database">,
  { configs }: Pick<Deployed, "configs">,
): string[] {
  const planned = database?.access ?? parseDatabaseAccess({});
  const all = (database?.nodes ?? []).flatMap(({ id }) => {
    if (!configs[id]) return [];
    const before = parseDatabaseAccess(configs[id].readSettings(DATABASE_USERS_FILE));
    const users = [...before.users, ...planned.users].flatMap(({ name }) => {
      const [oldPrivileges, newPrivileges] = [before, planned].map(({ users: each }) =>
        describePrivileges(each.find((user) => user.name === name)),
      );
      if (oldPrivileges === newPrivileges) return [];
      if (isGroupAccount({ name }))
        return `database account ${name}: ${newPrivileges ?? "is LOCKED after the applications have been updated"}`;
      if (newPrivileges === undefined) return `database.users.${name}: is LOCKED, and its sessions are terminated`;
      return `database.users.${name}: ${newPrivileges}; ${oldPrivileges === undefined ? "a manually created user of that name, if any, becomes managed" : `previously: ${oldPrivileges}`}`;
    });
    return [
      ...without(planned.databases, before.databases).map(
        (name) => `database.databases: ${name} is created if it does not exist`,
      ),
      ...without(before.databases, planned.databases).map(
        (name) => `database.databases: ${name} keeps its data, but is NO LONGER backed up`,
      ),
      ...users,
    ];
  });
  return [...new Set(all)];
}

const without = (all: readonly string[], others: readonly string[]): string[] =>
  all.filter((each) => !others.includes(each));

function describePrivileges(user: DatabaseUser | undefined): string | undefined {
  if (!user) return undefined;
  return Object.entries({ writes: user.writes, reads: without(user.reads, user.writes) })
    .flatMap(([privilege, names]) => (names.length === 0 ? [] : `${privilege} ${names.join(", ")}`))
    .join(" and ");
}
