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
    limits: "[`galera`](galera.md) or [`postgresql`](postgresql.md); cannot be changed after creation",
    effect: "refused: Data is not converted between database engines. Create a new stack and migrate the data",
  }),
  port: portSchema(3306).optional().register(docs, {
    description: "The database port on the internal VIP",
    default: "`3306`; `5432` for PostgreSQL",
    limits: "not 22 or 8404",
    effect:
      "restart: In one `pulumi up`, the load balancers listen on both the old and new database port, the applications switch one at a time, and the old port is closed. See [Change a cluster](change-a-cluster.md)",
  }),
  readPort: portSchema(3307).optional().register(docs, {
    description: "An additional port on the internal VIP [for read-only clients](deploy.md#database-read-port)",
    limits: "not `database.port`, 22 or 8404",
    effect:
      "restart: The load balancers open the new read-only database port and route the old port to the writer node. The applications then switch one at a time, and the old port is closed",
  }),
  idleTimeout: wholeNumber("a number of seconds", 60, MAX_DATABASE_IDLE_SECONDS, 600).optional().register(docs, {
    description: "Seconds after which HAProxy closes a database connection without traffic, even during a query",
    default: "[longer than the engine's own timeout](database-settings.md#idle-connections)",
    effect: "handover: The load balancers get a new haproxy.cfg",
  }),
  diskReserve: wholeNumber("a number of MiB", 0, 1_000_000, 2048).optional().register(docs, {
    description: "The MiB of disk space below which [writes are refused](full-disk.md). 0 turns the reserve off",
    default: "5% of the disk, between 768 and 5120",
    effect:
      "reload: The database does not restart. Writes stop or resume if the free space is between the old and the new value",
  }),
  settings: serverSettingsSchema,
  ...DATABASE_ACCESS_SCHEMA_FIELDS,
  ...buildServerSchemaFields("the database servers", {
    resizing:
      "Nova resizes one database server at a time, once the others are synced. Client sessions on the writer node are disconnected",
    image: {
      limits:
        "the same Debian release as the deployed servers, except to [move from 12 to 13](change-a-cluster.md#move-from-debian-12-to-13)",
      effect:
        "replace: The database servers listed in `mayReplace` are recreated one at a time, once the others are synced. An image of a different Debian release is refused unless the database engine supports that upgrade",
    },
  }),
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
