import { buildServerSchemaFields } from "../../base/serverFields.ts";
import { docs, portSchema, section, text, wholeNumber } from "../../base/fields.ts";
import { MAX_DATABASE_IDLE_SECONDS } from "./cluster.ts";
import { DATABASE_ENGINES } from "./engines.ts";
import { serverSettingsSchema } from "./serverSettings.ts";
import { DATABASE_ACCESS_SCHEMA_FIELDS } from "./users/schema.ts";

const ENGINE_SPECIFIC_SETTINGS = Object.values(DATABASE_ENGINES).flatMap(({ settingDefinitions: keys }) =>
  Object.entries(keys),
);

export const databaseSchema = section("a map that describes the database", "{ engine: galera }", {
  engine: text("the name of a database engine", "galera").default("galera").register(docs, {
    description: "The database engine",
    limits: "`galera` or `postgresql`",
    effect: "refused",
  }),
  port: portSchema(3306).optional().register(docs, {
    description: "The database port on the internal VIP",
    default: "`3306`; `5432` for PostgreSQL",
    limits: "not 22 or 8404",
    effect: "restart",
  }),
  readPort: portSchema(3307).optional().register(docs, {
    description: "An additional port on the internal VIP [for read-only clients](databases.md#what-clients-must-do)",
    limits: "not `database.port`, 22 or 8404",
    effect: "restart",
  }),
  idleTimeout: wholeNumber("a number of seconds", 60, MAX_DATABASE_IDLE_SECONDS, 600).optional().register(docs, {
    description: "Seconds after which HAProxy closes a database connection without traffic, even during a query",
    default: "24 days; on MariaDB, a minute above `wait_timeout`, `interactive_timeout` and 8 hours",
    effect: "handover",
  }),
  diskReserve: wholeNumber("a number of MiB", 0, 1_000_000, 2048).optional().register(docs, {
    description:
      "The MiB of disk space below which [writes are refused](recover-a-database.md#a-databases-disk-is-full). 0 turns the reserve off",
    default: "5% of the disk, between 768 and 5120",
    effect: "reload",
  }),
  settings: serverSettingsSchema,
  ...DATABASE_ACCESS_SCHEMA_FIELDS,
  ...buildServerSchemaFields(),
  ...(Object.fromEntries(ENGINE_SPECIFIC_SETTINGS.map(([key, { schema }]) => [key, schema.optional()])) as object),
}).prefault({});

/** Picks the engine-specific keys from the `database` section of a stack file. */
export function pickEngineSettings(section: object): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(section).filter(
      ([name, value]) => value !== undefined && ENGINE_SPECIFIC_SETTINGS.some(([key]) => key === name),
    ),
  );
}
