import { bootVolumeSchema } from "./bootVolume.ts";
import { docs, perDatacenterSchema, section, text, wholeNumber } from "./fields.ts";

export const imageSchema = () => text("the name of an image", "debian-12");

const guestSchema = section("a map with the size of each server", "{ memory: 2048, disk: 10 }", {
  memory: wholeNumber("a size in MiB", 256, 4_194_304, 2048).optional().register(docs, {
    description: "Each server's memory in a [compact cluster](compact.md#size-the-servers), in MiB",
    default: "by role",
    effect: "stop",
  }),
  disk: wholeNumber("a size in GiB", 2, 16000, 10).optional().register(docs, {
    description: "Each server's disk in a compact cluster, in GiB",
    default: "by role",
    limits: "cannot shrink",
    effect: "stop",
  }),
}).optional();

/** Builds the keys that every role has for its servers. */
export function buildServerSchemaFields() {
  return {
    flavor: perDatacenterSchema(text("a flavor's name", "m1.small"))
      .default("m1.small")
      .register(docs, { description: "The OpenStack flavor, optionally per datacenter", effect: "stop" }),
    bootVolume: bootVolumeSchema,
    guest: guestSchema,
    image: imageSchema().optional().register(docs, {
      description: "The image of these servers",
      default: "`image`",
      limits:
        "a database or store keeps its Debian release, except to [move from 12 to 13](upgrade.md#move-from-debian-12-to-13)",
      effect: "replace",
    }),
  };
}

/** The keys of a role in the spec, which has a flavor for each datacenter and always an image. */
export type ResolvedServers<Keys> = Omit<Keys, "flavor" | "image"> & { flavor: Record<string, string>; image: string };
