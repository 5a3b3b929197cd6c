import { buildServerSchemaFields } from "../../base/serverFields.ts";
import { section } from "../../base/fields.ts";
import type { Store } from "./store.ts";
import { STORES } from "./stores.ts";

const buildStoreSchema = ({ title, settingSchemas: keys, flavorNote, supportedDebianUpgrade }: Store) =>
  section(`a map that describes ${title}`, "{ flavor: m1.small }", {
    ...buildServerSchemaFields(`the ${title} servers`, {
      resizing: "Servers are resized one at a time, and only while the others are healthy",
      flavorNote,
      image: {
        limits: `the same Debian release as the deployed servers${supportedDebianUpgrade ? ", except to [move from 12 to 13](change-a-cluster.md#move-from-debian-12-to-13)" : ""}`,
      },
    }),
    ...keys,
  }).optional();

export const storesSchema = section(
  "a map of stores by name",
  "{ redis: {} }",
  Object.fromEntries(Object.entries(STORES).map(([name, store]) => [name, buildStoreSchema(store)])),
).prefault({});
