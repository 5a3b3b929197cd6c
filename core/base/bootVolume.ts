import type { z } from "zod";
import { booleanSchema, docs, section, text, wholeNumber } from "./fields.ts";

const NEW_DISK_EFFECT =
  "replace: The servers listed in `mayReplace` are recreated with a new root disk, one at a time. Other deployed servers keep their root disk and its settings";

export const bootVolumeSchema = section("a map that describes the boot volume", "{ size: 20 }", {
  size: wholeNumber("a size in GiB", 5, 16384, 20).register(docs, {
    description: "The size of each server's [boot volume](boot-volumes.md), in GiB",
    default: "**required** with `bootVolume`",
    effect:
      "reload: A larger size [extends each volume and its file system](boot-volumes.md#grow-a-volume), one server at a time. A smaller size applies only to new servers, and to those listed in `mayReplace`",
  }),
  type: text("the name of a volume type", "ssd").optional().register(docs, {
    description: "The boot volume's Cinder type",
    default: "the cloud's default type",
    effect: NEW_DISK_EFFECT,
  }),
  keep: booleanSchema().default(false).register(docs, {
    description: "Whether the boot volume remains when its server is deleted",
    effect: NEW_DISK_EFFECT,
  }),
}).optional();

/** A Cinder volume that Nova creates from the image, and uses as a server's root disk. */
export type BootVolume = NonNullable<z.output<typeof bootVolumeSchema>>;

/** Returns the deployed boot volume as it will be after growing to the planned size. A volume never shrinks. */
export function withPlannedGrowth(current?: BootVolume, planned?: BootVolume): BootVolume | undefined {
  return current && { ...current, size: Math.max(current.size, planned?.size ?? 0) };
}

/** Describes a root disk with all its settings, so two descriptions are equal only if the settings are equal. */
export function describeRootDisk(volume: BootVolume | undefined): string {
  if (!volume) return "local disk";
  const { size, type, keep } = volume;
  return `${size} GiB boot volume${type === undefined ? "" : ` of type ${type}`}${keep ? " (keep)" : ""}`;
}
