import { z } from "zod";
import { IMAGE_EFFECT, type KeyEffect } from "../../base/effect";
import { docs, fields, flavor, image } from "../../base/fields";
import type { Store } from "./store";
import { STORES } from "./stores";

const storeSchemaOf = ({ title, keys, flavorNote }: Store) =>
  z
    .strictObject({
      flavor: flavor()
        .default("m1.small")
        .register(docs, {
          description: `The OpenStack flavor, optionally per datacenter${flavorNote ? `. ${flavorNote}` : ""}`,
        }),
      image: image()
        .optional()
        .register(docs, {
          description: `The image of the ${title} servers`,
          default: "`image`",
          limits: "the same Debian release as the deployed servers",
        }),
      ...keys,
    })
    .register(fields, { what: `a map that describes ${title}`, example: "{ flavor: m1.small }" })
    .optional();

export const storesSchema = z
  .strictObject(Object.fromEntries(Object.entries(STORES).map(([name, store]) => [name, storeSchemaOf(store)])))
  .register(fields, { what: "a map of stores by name", example: "{ redis: {} }" })
  .prefault({});

const FLAVOR_EFFECT: KeyEffect = {
  effect: "stop",
  details: "Servers are resized one at a time, and only while the others are healthy",
};

/** What changing each stack file key under `stores` does to a running cluster. */
export const STORE_EFFECTS: Record<string, KeyEffect> = Object.fromEntries(
  Object.entries(STORES).flatMap(([name, { effects }]) =>
    Object.entries({ flavor: FLAVOR_EFFECT, image: IMAGE_EFFECT, ...effects }).map(([key, each]) => [
      `stores.${name}.${key}`,
      each,
    ]),
  ),
);
