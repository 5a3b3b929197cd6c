import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { create } from "tar";
import type { AppServers } from "../../core/config/spec.ts";
import { REGISTRY_PASSWORD_VARIABLE } from "../../core/tiers/app/container/container.ts";
import {
  formatImageReference,
  IMAGE_LAYOUT_FOLDER,
  type ImageReference,
} from "../../core/tiers/app/container/imageReference.ts";
import type { PackedArchive } from "../../core/tiers/app/release.ts";
import { createPrivateFolder } from "../process/privateFolder.ts";
import { readArchiveHashAndSize, type ReleaseContents } from "./archives.ts";
import { readImageArchive } from "./readImageArchive.ts";
import { resolveImageDigest } from "./resolveImageDigest.ts";

/** The size of the few folders and the file that a reference takes on a server. */
const REFERENCE_KIB = 12;

/**
 * Reads the release of a group that runs images, from a registry or from the path of an archive.
 *
 * @param secrets the group's secrets. Without them, a tag is not resolved.
 */
export async function readImageRelease(
  source: ImageReference | string,
  { registry }: Pick<AppServers, "registry">,
  secrets: Readonly<Record<string, string>> | undefined,
): Promise<ReleaseContents> {
  if (typeof source === "string") return readArchivedImage(source);
  const login = registry && { user: registry.user, password: secrets?.[REGISTRY_PASSWORD_VARIABLE] ?? "" };
  const digest = source.digest ?? (secrets && (await resolveImageDigest(source, login)));
  const image = formatImageReference({ ...source, ...(digest !== undefined && { digest }) });
  let packed: Promise<PackedArchive> | undefined;
  return {
    image,
    entries: [{ path: image, fingerprint: digest?.replace("sha256:", "") ?? "", bytes: 0 }],
    archive: {
      kind: "tar",
      kib: REFERENCE_KIB,
      packed: () => (packed ??= packRelease((folder) => writeReferenceRelease(folder, image))),
    },
  };
}

async function readArchivedImage(file: string): Promise<ReleaseContents> {
  const { blobs, ids, writeRelease } = await readImageArchive(file);
  // Most servers lack the same layers.
  const archives = new Map<string, Promise<PackedArchive>>();
  const packedWithout = (layers: readonly string[]): Promise<PackedArchive> =>
    archives.getOrInsertComputed(layers.toSorted().join(), () => packRelease((folder) => writeRelease(folder, layers)));
  return {
    image: ids.join(", "),
    // An image's ID covers its layers, however they are compressed.
    entries: ids.map((id) => ({ path: id, fingerprint: id.replace("sha256:", ""), bytes: 0 })),
    archive: {
      kind: "tar",
      kib: Math.ceil(blobs.reduce((sum, { size }) => sum + size, 0) / 1024),
      packed: () => packedWithout([]),
      packedWithout,
    },
  };
}

async function packRelease(write: (folder: string) => Promise<void> | void): Promise<PackedArchive> {
  const cwd = createPrivateFolder("release");
  const file = join(cwd, "release.tar.gz");
  await write(cwd);
  await create({ file, cwd, gzip: { level: 1 }, portable: true, noMtime: true }, [IMAGE_LAYOUT_FOLDER]);
  rmSync(join(cwd, IMAGE_LAYOUT_FOLDER), { recursive: true });
  return readArchiveHashAndSize(file);
}

/** Writes the release of an image in a registry, which the servers pull themselves. */
export function writeReferenceRelease(folder: string, pinnedReference: string): void {
  mkdirSync(join(folder, IMAGE_LAYOUT_FOLDER), { recursive: true });
  writeFileSync(join(folder, IMAGE_LAYOUT_FOLDER, "reference"), `${pinnedReference}\n`);
}
