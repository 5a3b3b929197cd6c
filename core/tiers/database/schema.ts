import { z } from "zod";
import { bootVolumeSchema } from "../../base/bootVolume.ts";
import type { StackKeyEffect } from "../../base/effect.ts";
import {
  docs,
  fieldDescriptions,
  flavorSchema,
  imageSchema,
  portSchema,
  text,
  wholeNumber,
} from "../../base/fields.ts";
import { MAX_DATABASE_IDLE_SECONDS } from "./cluster.ts";
import { DATABASE_ENGINES } from "./engines.ts";
import { serverSettingsSchema } from "./serverSettings.ts";
import { DATABASE_ACCESS_SCHEMA_FIELDS } from "./users/schema.ts";

const ENGINE_SPECIFIC_SETTINGS = Object.values(DATABASE_ENGINES).flatMap(({ settingDefinitions: keys }) =>
  Object.entries(keys),
);

export const databaseSchema = z
  .strictObject({
    engine: text("the name of a database engine", "galera").default("galera").register(docs, {
      description: "The database engine",
      limits: "[`galera`](galera.md) or [`postgresql`](postgresql.md); cannot be changed after creation",
    }),
    port: portSchema(3306).optional().register(docs, {
      description: "The database port on the internal VIP",
      default: "`3306`; `5432` for PostgreSQL",
      limits: "not 22 or 8404",
    }),
    readPort: portSchema(3307).optional().register(docs, {
      description: "An additional port on the internal VIP [for read-only clients](deploy.md#database-read-port)",
      limits: "not `database.port`, 22 or 8404",
    }),
    idleTimeout: wholeNumber("a number of seconds", 60, MAX_DATABASE_IDLE_SECONDS, 600).optional().register(docs, {
      description: "Seconds after which HAProxy closes a database connection without traffic, even during a query",
      default: "[longer than the engine's own timeout](database-settings.md#idle-connections)",
    }),
    diskReserve: wholeNumber("a number of MiB", 0, 1_000_000, 2048).optional().register(docs, {
      description: "The MiB of disk space below which [writes are refused](full-disk.md). 0 turns the reserve off",
      default: "5% of the disk, between 768 and 5120",
    }),
    settings: serverSettingsSchema,
    ...DATABASE_ACCESS_SCHEMA_FIELDS,
    flavor: flavorSchema()
      .default("m1.small")
      .register(docs, { description: "The OpenStack flavor, optionally per datacenter" }),
    bootVolume: bootVolumeSchema(),
    image: imageSchema().optional().register(docs, {
      description: "The image of the database servers",
      default: "`image`",
      limits:
        "the same Debian release as the deployed servers, except to [move from 12 to 13](change-a-cluster.md#move-from-debian-12-to-13)",
    }),
    ...(Object.fromEntries(ENGINE_SPECIFIC_SETTINGS.map(([key, { schema }]) => [key, schema.optional()])) as object),
  })
  .register(fieldDescriptions, { what: "a map that describes the database", example: "{ engine: galera }" })
  .prefault({});

/** What changing each engine-specific key does to a running cluster. */
export const ENGINE_SETTING_CHANGE_EFFECTS: Record<string, StackKeyEffect> = Object.fromEntries(
  ENGINE_SPECIFIC_SETTINGS.map(([key, { effect, details }]) => [`database.${key}`, { effect, details }]),
);

/** Picks the engine-specific keys from the `database` section of a stack file. */
export function pickEngineSettings(section: object): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(section).filter(
      ([name, value]) => value !== undefined && ENGINE_SPECIFIC_SETTINGS.some(([key]) => key === name),
    ),
  );
}
