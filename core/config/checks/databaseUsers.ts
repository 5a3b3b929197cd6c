import { ENGINES } from "../../tiers/database/engines";
import { OWN } from "../../tiers/database/users/users";
import type { Problem } from "../problems";
import { type Draft, sortedEntries } from "../schema/draft";
import { listNames, pathText, quote } from "../schema/messages";

/** Names and passwords go into shell and SQL as they are. */
const NAME = /^[a-z][a-z0-9_]{0,31}$/;
const PASSWORD = /^[\w+/=.,:@%^*~!?#-]{16,128}$/;

/** Roles that stand for rights; logins of the application, and what was restored beside. */
const OURS = /^ha_cluster|_(owner|reader|[0-9a-f]{8})$/;

export function* checkDatabaseUsers({ database }: Draft): Generator<Problem> {
  const listed = database?.databases;
  for (const [index, name] of (listed ?? []).entries())
    if (name !== undefined) yield* checkName(`database.databases[${index}]`, name, "blog");
  const known = [...new Set([OWN, ...(listed ?? []).filter((name) => name !== undefined)])];
  for (const [name, user] of sortedEntries(database?.users)) {
    const path = pathText(["database", "users", name]);
    yield* checkName(path, name, "reports");
    if (!user) continue;
    if (typeof user.password === "string" && !PASSWORD.test(user.password.trim()))
      yield {
        path: `${path}.password`,
        cause: "is not 16 to 128 letters, digits and `_ + / = . , : @ % ^ * ~ ! ? # -`",
        mend: `\`openssl rand -hex 16 | pulumi config set --secret --path ha-cluster:${path}.password\``,
      };
    if (user.reads?.length === 0 && user.writes?.length === 0)
      yield { path, cause: "may use no database", mend: `write for example \`reads: [${OWN}]\`, or remove the user` };
    for (const key of ["reads", "writes"] as const)
      for (const [index, each] of (user[key] ?? []).entries())
        if (listed && each !== undefined && !known.includes(each))
          yield {
            path: `${path}.${key}[${index}]`,
            cause: `there is no database ${quote(each)}, only ${listNames(known)}`,
            mend: "name one of them, or add it to `database.databases`",
          };
  }
}

function* checkName(path: string, name: string, example: string): Generator<Problem> {
  const mend = `choose another name, for example ${example}`;
  if (name === OWN) yield { path, cause: `${OWN} is the application's, and always there`, mend: "remove it" };
  else if (!NAME.test(name))
    yield { path, cause: `${quote(name)} is not a small letter and at most 31 more, digits or underscores`, mend };
  else if ([OURS, ...Object.values(ENGINES).map(({ reserved }) => reserved)].some((each) => each.test(name)))
    yield { path, cause: `${quote(name)} is a name that a database server or ha-cluster needs for itself`, mend };
}
