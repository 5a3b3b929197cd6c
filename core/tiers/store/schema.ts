import { buildServerSchemaFields } from "../../base/serverFields.ts";
import { section } from "../../base/fields.ts";
import type { Store } from "./store.ts";
import { STORES } from "./stores.ts";

const buildStoreSchema = ({ title, settingSchemas: keys }: Store) =>
  section(`a map that describes ${title}`, "{ flavor: m1.small }", {
    ...buildServerSchemaFields(),
    ...keys,
  }).optional();

export const storesSchema = section(
  "a map of stores by name",
  "{ redis: {} }",
  Object.fromEntries(Object.entries(STORES).map(([name, store]) => [name, buildStoreSchema(store)])),
).prefault({});
