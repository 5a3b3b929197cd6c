import { hash } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { create } from "tar";
import type { Problem } from "../../core/config/problems.ts";
import type { AppServers } from "../../core/config/spec.ts";
import { REGISTRY_PASSWORD_VARIABLE } from "../../core/tiers/app/container/container.ts";
import {
  formatImageReference,
  IMAGE_LAYOUT_FOLDER,
  type ImageReference,
} from "../../core/tiers/app/container/imageReference.ts";
import type { PackedArchive, ReleaseArchive } from "../../core/tiers/app/release.ts";
import { createPrivateFolder } from "../process/privateFolder.ts";
import { readArchiveHashAndSize, readReleaseEntry, type ReleaseContents } from "./archives.ts";
import { describePrivateFiles, readBuildContext } from "./buildContext.ts";
import { BUILDER_HINT, buildImage, findImageBuilder } from "./buildImage.ts";
import { readImageArchive } from "./readImageArchive.ts";
import { resolveImageDigest } from "./resolveImageDigest.ts";

/** The size of the few folders and the file that a reference takes on a server. */
const REFERENCE_KIB = 12;

/**
 * Reads the release of a group that runs images, from a registry or from the path of an archive or a folder.
 *
 * @param secrets the group's secrets. Without them, a tag is not resolved.
 */
export async function readImageRelease(
  source: ImageReference | string,
  { registry }: Pick<AppServers, "registry">,
  secrets: Readonly<Record<string, string>> | undefined,
): Promise<ReleaseContents> {
  if (typeof source === "string")
    return statSync(source).isDirectory() ? readDockerfileRelease(source) : readArchivedImage(source);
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

/** The release is named after the build's inputs, so that nothing is built unless a server needs the image. */
async function readDockerfileRelease(folder: string): Promise<ReleaseContents> {
  const context = readBuildContext(folder);
  const { dockerfile, paths } = context;
  // The prefix gives the image another name than the same folder has under another runtime.
  const instructions = `image of ${readFileSync(join(folder, dockerfile), "utf8")}`;
  const entries = [{ path: dockerfile, fingerprint: hash("sha256", instructions), bytes: 0 }];
  for (const path of paths) if (path !== dockerfile) entries.push(await readReleaseEntry(folder, path));
  const builds = new Map<string, Promise<ReleaseArchive>>();
  return {
    entries,
    buildArchive: (architecture, echo) =>
      builds.getOrInsertComputed(architecture, async () => {
        const { archive } = await readArchivedImage(await buildImage(context, architecture, echo));
        return archive;
      }),
  };
}

/** @returns problems whose causes continue a sentence about the folder */
export async function checkDockerfileRelease(
  folder: string,
  paths: string[],
  needsBuilder: boolean,
): Promise<Omit<Problem, "path">[]> {
  const cause = describePrivateFiles({ folder, paths });
  const problems = cause === undefined ? [] : [{ cause, hint: "add them to the folder's .dockerignore" }];
  if (needsBuilder)
    await findImageBuilder().catch((error: unknown) =>
      problems.push({ cause: (error as Error).message, hint: BUILDER_HINT }),
    );
  return problems;
}

async function readArchivedImage(file: string): Promise<ReleaseContents & { archive: ReleaseArchive }> {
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
