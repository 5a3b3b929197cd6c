import { bootVolumeSchema } from "./bootVolume.ts";
import { docs, perDatacenterSchema, type StackKeyDocs, text } from "./fields.ts";

export const imageSchema = () => text("the name of an image", "debian-12");

export const IMAGE_EFFECT =
  "replace: The servers listed in `mayReplace` are recreated from the new image, one at a time. Other deployed servers keep their image, and new servers use the new image";

/** The parts of the documentation that differ between roles. */
interface RoleDocs {
  /** What a new flavor does to the servers. */
  resizing: string;
  flavorNote?: string;
  image?: Partial<StackKeyDocs>;
}

/** Builds the keys that every role has for its cloud servers. */
export function buildServerSchemaFields(servers: string, { resizing, flavorNote, image }: RoleDocs) {
  return {
    flavor: perDatacenterSchema(text("a flavor's name", "m1.small"))
      .default("m1.small")
      .register(docs, {
        description: `The OpenStack flavor, optionally per datacenter${flavorNote ? `. ${flavorNote}` : ""}`,
        effect: `stop: ${resizing}`,
      }),
    bootVolume: bootVolumeSchema,
    image: imageSchema()
      .optional()
      .register(docs, { description: `The image of ${servers}`, default: "`image`", effect: IMAGE_EFFECT, ...image }),
  };
}

/** The keys of a role in the spec, which has a flavor for each datacenter and always an image. */
export type ResolvedServers<Keys> = Omit<Keys, "flavor" | "image"> & { flavor: Record<string, string>; image: string };
