import { z } from "zod";
import { bootVolumeSchema } from "../../base/bootVolume.ts";
import { docs, fieldDescriptions, flavorSchema, IMAGE_EFFECT, imageSchema } from "../../base/fields.ts";
import type { Store } from "./store.ts";
import { STORES } from "./stores.ts";

const buildStoreSchema = ({ title, settingSchemas: keys, flavorNote, supportedDebianUpgrade }: Store) =>
  z
    .strictObject({
      flavor: flavorSchema()
        .default("m1.small")
        .register(docs, {
          description: `The OpenStack flavor, optionally per datacenter${flavorNote ? `. ${flavorNote}` : ""}`,
          effect: "stop: Servers are resized one at a time, and only while the others are healthy",
        }),
      bootVolume: bootVolumeSchema(),
      image: imageSchema()
        .optional()
        .register(docs, {
          description: `The image of the ${title} servers`,
          default: "`image`",
          limits: `the same Debian release as the deployed servers${supportedDebianUpgrade ? ", except to [move from 12 to 13](change-a-cluster.md#move-from-debian-12-to-13)" : ""}`,
          effect: IMAGE_EFFECT,
        }),
      ...keys,
    })
    .register(fieldDescriptions, { what: `a map that describes ${title}`, example: "{ flavor: m1.small }" })
    .optional();

export const storesSchema = z
  .strictObject(Object.fromEntries(Object.entries(STORES).map(([name, store]) => [name, buildStoreSchema(store)])))
  .register(fieldDescriptions, { what: "a map of stores by name", example: "{ redis: {} }" })
  .prefault({});
