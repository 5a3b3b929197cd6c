import { STORES, storeOf, variableOf } from "../../tiers/store/stores";
import type { Problem } from "../problems";
import { type Draft, names, sortedEntries } from "../schema/draft";
import { listNames, pathText, quote } from "../schema/messages";

/** Stores against the rest of the file: ports of the internal VIP, and the groups that use them. */
export function* checkStores({ stores, database, appServers }: Draft): Generator<Problem> {
  if (!stores) return;
  for (const { port, title } of names(stores).map(storeOf)) {
    for (const key of (["port", "readPort"] as const).filter((each) => database?.[each] === port))
      yield {
        path: `database.${key}`,
        cause: `${port} is the port of ${title} on the internal VIP`,
        mend: "choose another port",
      };
  }
  for (const [group, keys] of sortedEntries(appServers)) {
    for (const [index, name] of (keys?.uses ?? []).entries()) {
      if (name === undefined) continue;
      if (!names(stores).includes(name)) {
        yield {
          path: pathText(["appServers", group, "uses", index]),
          cause: `${quote(name)} is not among \`stores\``,
          mend: Object.hasOwn(STORES, name)
            ? `add \`ha-cluster:stores: { ${name}: {} }\``
            : `this release has ${listNames(Object.keys(STORES))}`,
        };
        continue;
      }
      const user = storeOf(name).userPerPassword ? (["USER"] as const) : [];
      const told = (["HOST", "PORT", "PASSWORD", ...user] as const).map((what) => variableOf(name, what));
      for (const key of ["environment", "secrets"] as const)
        for (const variable of names(keys?.[key]).filter((each) => told.includes(each)))
          yield {
            path: pathText(["appServers", group, key, variable]),
            cause: `is what this program itself tells an application that uses \`${name}\``,
            mend: "remove it, or choose another name",
          };
    }
  }
}
