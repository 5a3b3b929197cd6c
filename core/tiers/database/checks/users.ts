import { DATABASE_ENGINES } from "../engines.ts";
import { NO_DATABASE } from "../users/groupAccounts.ts";
import { APP_DATABASE_NAME } from "../users/users.ts";
import type { Problem } from "../../../config/problems.ts";
import { type PartialStackFile, sortedEntries } from "../../../config/schema/draft.ts";
import { formatNameList, formatKeyPath, quote } from "../../../config/schema/messages.ts";

/**
 * Names and passwords are inserted into shell commands and SQL without escaping, so their characters are restricted.
 */
const NAME_PATTERN = /^[a-z][a-z0-9_]{0,31}$/;
const PASSWORD_PATTERN = /^[\w+/=.,:@%^*~!?#-]{16,128}$/;

/** Names that ha-cluster generates: privilege roles, the application's logins, and databases restored as a copy. */
const GENERATED_NAME_PATTERN = /^ha_cluster|_(owner|reader|[0-9a-f]{8})$/;

export function* checkDatabaseUsers({ database, appServers }: PartialStackFile): Generator<Problem> {
  const listed = database?.databases;
  for (const [index, name] of (listed ?? []).entries())
    if (name !== undefined) yield* checkDatabaseOrUserName(`database.databases[${index}]`, name, "blog");
  const known = new Set([APP_DATABASE_NAME, ...(listed ?? []).filter((name) => name !== undefined)]);
  for (const [name, group] of sortedEntries(appServers)) {
    const path = formatKeyPath(["appServers", name, "database"]);
    if (group?.database === undefined || group.database === APP_DATABASE_NAME) continue;
    if (group.database !== NO_DATABASE) {
      known.add(group.database);
      yield* checkDatabaseOrUserName(path, group.database, "blog");
    } else if (group.readsPasswordFile)
      yield { path, cause: "gives the group no password, but `readsPasswordFile` is set", hint: "remove one of them" };
  }
  for (const [name, user] of sortedEntries(database?.users)) {
    const path = formatKeyPath(["database", "users", name]);
    yield* checkDatabaseOrUserName(path, name, "reports");
    if (!user) continue;
    if (typeof user.password === "string" && !PASSWORD_PATTERN.test(user.password.trim()))
      yield {
        path: `${path}.password`,
        cause: "must be 16 to 128 characters from letters, digits and `_ + / = . , : @ % ^ * ~ ! ? # -`",
        hint: `run \`openssl rand -hex 16 | pulumi config set --secret --path ha-cluster:${path}.password\``,
      };
    if (user.reads?.length === 0 && user.writes?.length === 0)
      yield {
        path,
        cause: "has no access to any database",
        hint: `grant access, for example \`reads: [${APP_DATABASE_NAME}]\`, or remove the user`,
      };
    for (const key of ["reads", "writes"] as const)
      for (const [index, each] of (user[key] ?? []).entries())
        if (listed && each !== undefined && !known.has(each))
          yield {
            path: `${path}.${key}[${index}]`,
            cause: `database ${quote(each)} is not defined; the stack has ${formatNameList([...known])}`,
            hint: "use a defined database, or add this one to `database.databases`",
          };
  }
}

function* checkDatabaseOrUserName(path: string, name: string, example: string): Generator<Problem> {
  const hint = `choose a different name, for example ${example}`;
  if (name === APP_DATABASE_NAME)
    yield {
      path,
      cause: `${APP_DATABASE_NAME} is reserved for the application and is always created`,
      hint: "remove it",
    };
  else if (!NAME_PATTERN.test(name))
    yield {
      path,
      cause: `${quote(name)} must start with a lowercase letter and have at most 32 lowercase letters, digits and underscores`,
      hint,
    };
  else if (
    [
      GENERATED_NAME_PATTERN,
      ...Object.values(DATABASE_ENGINES).map(({ reservedNamePattern }) => reservedNamePattern),
    ].some((each) => each.test(name))
  )
    yield { path, cause: `${quote(name)} is reserved by the database server or by ha-cluster`, hint };
}
