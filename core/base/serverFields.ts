import { bootVolumeSchema } from "./bootVolume.ts";
import { docs, perDatacenterSchema, text } from "./fields.ts";

export const imageSchema = () => text("the name of an image", "debian-12");

/** Builds the keys that every role has for its cloud servers. */
export function buildServerSchemaFields() {
  return {
    flavor: perDatacenterSchema(text("a flavor's name", "m1.small"))
      .default("m1.small")
      .register(docs, { description: "The OpenStack flavor, optionally per datacenter", effect: "stop" }),
    bootVolume: bootVolumeSchema,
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
