import { STORES, getStoreDefinition } from "../stores.ts";
import type { Problem } from "../../../config/problems.ts";
import { type PartialStackFile, sortedKeys, sortedEntries } from "../../../config/schema/draft.ts";
import { formatNameList, formatKeyPath, quote } from "../../../config/schema/messages.ts";

/** Checks the stores for port conflicts on the internal VIP, and validates the application groups that use them. */
export function* checkStores({ stores, database, appServers }: PartialStackFile): Generator<Problem> {
  if (!stores) return;
  for (const { port, title } of sortedKeys(stores).map(getStoreDefinition)) {
    for (const key of (["port", "readPort"] as const).filter((each) => database?.[each] === port))
      yield {
        path: `database.${key}`,
        cause: `${port} is already used by ${title} on the internal VIP`,
        hint: "choose a different port",
      };
  }
  for (const [group, groupSettings] of sortedEntries(appServers)) {
    for (const [index, name] of (groupSettings?.uses ?? []).entries()) {
      if (name === undefined) continue;
      if (!sortedKeys(stores).includes(name)) {
        yield {
          path: formatKeyPath(["appServers", group, "uses", index]),
          cause: `${quote(name)} is not defined in \`stores\``,
          hint: Object.hasOwn(STORES, name)
            ? `add \`ha-cluster:stores: { ${name}: {} }\``
            : `use a supported store: ${formatNameList(Object.keys(STORES))}`,
        };
      }
    }
  }
}
