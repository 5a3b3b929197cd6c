import { z } from "zod";
import type { KeyEffect } from "../../base/effect";
import { fields, flavor, image, port, text } from "../../base/fields";
import { ENGINES } from "./engines";
import { ACCESS_KEYS } from "./users/schema";

const ENGINE_KEYS = Object.values(ENGINES).flatMap(({ keys }) => Object.entries(keys));

export const databaseSchema = z
  .strictObject({
    engine: text("the name of a database engine", "galera").default("galera"),
    port: port(3306).optional(),
    readPort: port(3307).optional(),
    ...ACCESS_KEYS,
    flavor: flavor().default("m1.small"),
    image: image().optional(),
    ...(Object.fromEntries(ENGINE_KEYS.map(([key, { schema }]) => [key, schema.optional()])) as object),
  })
  .register(fields, { what: "a map that describes the database", example: "{ engine: galera }" })
  .prefault({});

/** What changing each engine-specific key does to a running cluster. */
export const ENGINE_EFFECTS: Record<string, KeyEffect> = Object.fromEntries(
  ENGINE_KEYS.map(([key, { effect, details }]) => [`database.${key}`, { effect, details }]),
);

/** Picks the engine-specific keys from the `database` section of a stack file. */
export function pickEngineSettings(section: object): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(section).filter(([name, value]) => value !== undefined && ENGINE_KEYS.some(([key]) => key === name)),
  );
}
