import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { IMAGE_LAYOUT_FOLDER } from "../../core/tiers/app/container/imageReference.ts";

/** Writes the release of an image in a registry, which the servers pull themselves. */
export function writeReferenceRelease(folder: string, pinnedReference: string): void {
  mkdirSync(join(folder, IMAGE_LAYOUT_FOLDER), { recursive: true });
  writeFileSync(join(folder, IMAGE_LAYOUT_FOLDER, "reference"), `${pinnedReference}\n`);
}
