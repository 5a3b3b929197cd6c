import type { z } from "zod";
import { booleanSchema, docs, section, text, wholeNumber } from "./fields.ts";

export const bootVolumeSchema = section("a map that describes the boot volume", "{ size: 20 }", {
  size: wholeNumber("a size in GiB", 5, 16384, 20).register(docs, {
    description: "The size of each server's [boot volume](clouds.md#boot-volumes), in GiB",
    default: "**required** with `bootVolume`",
    effect: "reload: A smaller size applies only to new servers",
  }),
  type: text("the name of a volume type", "ssd").optional().register(docs, {
    description: "The boot volume's Cinder type",
    default: "the cloud's default type",
    effect: "replace",
  }),
  keep: booleanSchema().default(false).register(docs, {
    description: "Whether the boot volume remains when its server is deleted",
    effect: "replace",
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
