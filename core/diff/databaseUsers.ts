import type { Plan } from "../plan/plan";
import { accessIn, type User, USERS_FACTS } from "../tiers/database/users/users";
import type { Deployed } from "./deployed";
import { fileIn } from "./files";

/** In an operator's words, which databases and users come or go, and who may do something else than before; as long as any node has yet to hear. */
export function describeUserChanges(
  { database }: Pick<Plan, "database">,
  { bundles }: Pick<Deployed, "bundles">,
): string[] {
  const now = database?.access ?? accessIn("");
  const all = (database?.nodes ?? []).flatMap(({ id }) => {
    if (!bundles[id]) return [];
    const before = accessIn(fileIn(bundles[id], USERS_FACTS));
    const users = [...before.users, ...now.users].flatMap(({ name }) => {
      const [was, is] = [before, now].map(({ users: each }) => rightsOf(each.find((user) => user.name === name)));
      if (was === is) return [];
      if (is === undefined) return `database.users.${name}: is LOCKED, and its sessions end`;
      return `database.users.${name}: ${is}; ${was === undefined ? "one of that name that was made by hand is taken over" : `until now it ${was}`}`;
    });
    return [
      ...without(now.databases, before.databases).map(
        (name) => `database.databases: ${name} is made, unless it is there`,
      ),
      ...without(before.databases, now.databases).map(
        (name) => `database.databases: ${name} keeps its data, and is backed up NO MORE`,
      ),
      ...users,
    ];
  });
  return [...new Set(all)];
}

const without = (all: readonly string[], others: readonly string[]): string[] =>
  all.filter((each) => !others.includes(each));

function rightsOf(user: User | undefined): string | undefined {
  if (!user) return undefined;
  return Object.entries({ writes: user.writes, reads: without(user.reads, user.writes) })
    .flatMap(([does, names]) => (names.length === 0 ? [] : `${does} ${names.join(", ")}`))
    .join(" and ");
}
