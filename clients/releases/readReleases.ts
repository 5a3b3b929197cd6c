import { hash } from "node:crypto";
import { statSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { create } from "tar";
import { formatKeyPath, quote } from "../../core/config/schema/messages.ts";
import type { Problem } from "../../core/config/problems.ts";
import type { AppServers, Secrets, Spec } from "../../core/config/spec.ts";
import { createPrivateFolder } from "../process/privateFolder.ts";
import type { Plan } from "../../core/plan/plan.ts";
import {
  checkGzipFile,
  formatFileFingerprint,
  hashStream,
  readArchiveHashAndSize,
  readReleaseEntry,
  readTarEntries,
  readZipEntries,
  type ReleaseContents,
  type ReleaseEntry,
} from "./archives.ts";
import { findDockerfile } from "./buildContext.ts";
import { checkIgnoredFiles } from "./ignoredFiles.ts";
import { findProjectFiles, listReleasePaths } from "./releasePaths.ts";
import { checkDockerfileRelease, readImageRelease } from "./imageRelease.ts";
import { findOwnDatabase } from "../../core/tiers/database/users/groupAccounts.ts";
import {
  formatImageReference,
  IMAGE_FORMATS_DESCRIPTION,
  parseImageReference,
} from "../../core/tiers/app/container/imageReference.ts";
import { RUNTIMES } from "../../core/tiers/app/runtimes.ts";
import { hasBuildStep, normalizeReleasePath } from "../../core/tiers/app/options.ts";
import {
  BUILD_SETTINGS_ENTRY,
  isJarRelease,
  RELEASE_JAR_NAME,
  type RecordedReleases,
  type PackedArchive,
  type Release,
} from "../../core/tiers/app/release.ts";
import { describeUnsharedUploads, mustShareUploads } from "../../core/tiers/app/uploadFolders.ts";

/** The application releases recorded in the Pulumi state. */
export interface DeployedReleases {
  servers: readonly { id: string }[];
  releases: RecordedReleases;
  /** The application release last deployed to each server, by server ID. */
  uploadedReleases: Readonly<Record<string, string>>;
}

export interface ReleaseReadResult {
  releases: Record<string, Release>;
  problems: Problem[];
  warnings: Problem[];
}

const RELEASE_FORMATS_DESCRIPTION = "a folder, or an archive (.tar, .tar.gz, .tgz, .zip, .war, .jar)";

/** The most lines in the file listing of an application release. A larger release is summarized by folder. */
const MAX_RELEASE_LISTING_LINES = 400;

/**
 * Reads the release of each application group. If a release is missing locally but all its servers already have it,
 * they keep it and a warning is returned. That lets an operator who has not built the application make other changes.
 *
 * @param folder the folder of the stack file, against which relative paths are resolved
 * @param secrets without them, no registry is contacted, and an image's tag counts as unchanged
 */
export async function readReleases(
  { appServers }: Pick<Spec, "appServers">,
  plan: Pick<Plan, "appServers">,
  folder: string,
  deployed: DeployedReleases,
  secrets?: Pick<Secrets, "environments">,
): Promise<ReleaseReadResult> {
  const result: ReleaseReadResult = { releases: {}, problems: [], warnings: [] };
  for (const settings of appServers) {
    const { name, release: from } = settings;
    if (from === undefined) continue;
    const path = formatKeyPath(["appServers", name, "release"]);
    const file = resolve(folder, from);
    const { runsImages } = RUNTIMES[settings.runtime]!;
    const reference = runsImages && parseImageReference(from);
    const formats = runsImages ? IMAGE_FORMATS_DESCRIPTION : `the path of ${RELEASE_FORMATS_DESCRIPTION}`;
    const before = deployed.releases[name];
    const group = plan.appServers.filter((each) => each.group === name);
    const serversWithoutRelease = deployed.servers.filter(
      ({ id }) => group.some((each) => each.id === id) && deployed.uploadedReleases[id] !== before?.path,
    );
    const canKeep = before?.from === from && serversWithoutRelease.length === 0;
    // Going by what exists would deploy a stranger's image from a machine that lacks the folder.
    if (reference && before?.from !== from && findDockerfile(file) !== undefined) {
      result.problems.push({
        path,
        cause: `${quote(from)} names an image in a registry, but is also a folder with a Dockerfile`,
        hint: `write ./${from} for the folder, or ${formatImageReference(reference)} for the image`,
      });
      continue;
    }
    if (reference && canKeep && !secrets) {
      result.releases[name] = before;
      continue;
    }
    const stats = reference ? undefined : statSync(file, { throwIfNoEntry: false });
    if (!reference && !stats) {
      if (canKeep) {
        result.releases[name] = before;
        result.warnings.push({
          path,
          cause: `${quote(from)} does not exist on this machine, so the servers keep ${before.path}, which was deployed from that path`,
          hint: "build the release on this machine to deploy a new one",
        });
      } else {
        const ids = serversWithoutRelease.map(({ id }) => id).join(", ");
        const missingNote =
          before?.from === from ? `, and ${ids} ${serversWithoutRelease.length > 1 ? "lack" : "lacks"} it` : "";
        result.problems.push({
          path,
          cause: `${quote(from)} does not exist (${file})${missingNote}`,
          hint: `give ${formats}`,
        });
      }
      continue;
    }
    const isFolder = stats?.isDirectory() === true;
    const reading = runsImages
      ? readImageRelease(reference ?? file, settings, secrets && (secrets.environments?.[name] ?? {}))
      : isFolder
        ? readFolderRelease(file, settings)
        : readArchiveRelease(file);
    const found = await reading.then((contents) => addBuildSettings(contents, settings)).catch(describeReadError);
    if (typeof found === "string" && reference) {
      // An outage of the registry must not block other changes.
      if (canKeep) result.releases[name] = before;
      (canKeep ? result.warnings : result.problems).push({
        path,
        cause: `cannot be resolved${canKeep ? `, so the servers keep ${before.path}` : ""}: ${found}`,
        hint: "check the image's name and the group's `registry`. A reference that ends in `@sha256:DIGEST` needs no lookup",
      });
    } else if (typeof found === "string") {
      result.problems.push({
        path,
        cause: `${quote(from)} ${found}`,
        hint: `${stats?.isFile() ? "create or copy it again, or " : ""}give ${formats}`,
      });
    } else {
      result.problems.push(...checkDependencyFile(settings, found.entries));
      for (const key of ["exclude", "include"] as const)
        if (!isFolder && settings[key]?.length)
          result.problems.push({
            path: formatKeyPath(["appServers", name, key]),
            cause: `applies only to a folder, and ${quote(from)} is an archive`,
            hint: "remove it, and choose the files when you create the archive",
          });
      result.releases[name] = {
        from,
        path: await chooseReleasePath(
          reference ? reference.repository : file,
          found,
          hasBuildStep(settings) ? undefined : before?.path,
        ),
        files: formatReleaseListing(found.entries),
        ...(found.image !== undefined && { image: found.image }),
        ...(found.archive && { archive: found.archive }),
        ...(found.buildArchive && { buildArchive: found.buildArchive }),
      };
      // A release that the servers already have must not block other changes.
      const isDeployed = result.releases[name].path === deployed.releases[name]?.path;
      const paths = found.entries.map((entry) => entry.path).filter((each) => each !== BUILD_SETTINGS_ENTRY);
      if (found.buildArchive) {
        const needsBuilder = secrets !== undefined && (!isDeployed || serversWithoutRelease.length > 0);
        for (const { cause, hint } of await checkDockerfileRelease(file, paths, needsBuilder))
          (isDeployed ? result.warnings : result.problems).push({ path, cause: `${quote(from)} ${cause}`, hint });
        continue;
      }
      const ignored = isFolder ? await checkIgnoredFiles(file, paths, settings) : undefined;
      (isDeployed ? result.warnings : result.problems).push(
        ...checkProjectFiles(path, paths, isFolder ? file : undefined),
        ...(ignored ? [{ path, ...ignored }] : []),
      );
      const uploads = describeUnsharedUploads(!isDeployed && group.some(mustShareUploads) ? paths : [], settings);
      if (uploads) result.problems.push({ path, ...uploads });
    }
  }
  return result;
}

function describeReadError(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException;
  return code === undefined ? message : `cannot be read: ${message}`;
}

function checkProjectFiles(key: string, paths: readonly string[], folder: string | undefined): Problem[] {
  const files = findProjectFiles(paths, folder);
  if (files.length === 0) return [];
  return [
    {
      path: key,
      cause: `contains files of a Pulumi project, which the servers may publish: ${files.join(", ")}`,
      hint:
        folder === undefined
          ? "leave them out when you create the archive"
          : "give the application's own folder, or add those files to the group's `exclude`",
    },
  ];
}

function checkDependencyFile({ name, dependencies }: AppServers, entries: readonly ReleaseEntry[]): Problem[] {
  if (dependencies === undefined || entries.some(({ path }) => path === normalizeReleasePath(dependencies))) return [];
  return [
    {
      path: formatKeyPath(["appServers", name, "dependencies"]),
      cause: `the release does not contain ${quote(dependencies)}`,
      hint: "give the path relative to the top folder of the release",
    },
  ];
}

function addBuildSettings(contents: ReleaseContents, group: AppServers): ReleaseContents {
  const { dependencies, build } = group;
  const { entries } = contents;
  if (entries.length === 0) throw new Error("is empty");
  const database = findOwnDatabase(group);
  if (!hasBuildStep(group) && database === undefined) return contents;
  // The build settings count as content, so that changing them builds a new release and leaves the running one intact.
  // A new database needs the release's migration, too.
  const fingerprint = hash(
    "sha256",
    JSON.stringify([dependencies, build, ...(database === undefined ? [] : [database])]),
  );
  return { ...contents, entries: [...entries, { path: BUILD_SETTINGS_ENTRY, fingerprint, bytes: 0 }] };
}

async function readArchiveRelease(file: string): Promise<ReleaseContents> {
  if (/\.(tar|tar\.gz|tgz)$/i.test(file)) return readTarRelease(file);
  if (/\.(zip|war)$/i.test(file)) return readZipRelease(file);
  if (isJarRelease(file)) return readJarRelease(file);
  throw new Error(`is not ${RELEASE_FORMATS_DESCRIPTION}`);
}

/** Reads a jar, which is deployed as one file. The release hash covers its contents and ignores timestamps. */
async function readJarRelease(file: string): Promise<ReleaseContents> {
  const { entries, archive } = await readZipRelease(file);
  return {
    entries: entries.map((entry) => ({ ...entry, path: `${RELEASE_JAR_NAME}/${entry.path}` })),
    archive: { ...archive!, kind: "jar" },
  };
}

async function readFolderRelease(folder: string, group: AppServers): Promise<ReleaseContents> {
  const parts: ReleaseEntry[] = [];
  for (const path of listReleasePaths(folder, group)) parts.push(await readReleaseEntry(folder, path));
  const pack = async (): Promise<PackedArchive> => {
    const file = join(createPrivateFolder("release"), "release.tar.gz");
    // Prefix each name with ./, because tar treats a name that starts with @ as an archive to include.
    const names = parts.map(({ path }) => `./${path}`);
    await create({ file, cwd: folder, gzip: { level: 1 }, portable: true, noDirRecurse: true }, names);
    return readArchiveHashAndSize(file);
  };
  return { entries: parts, archive: { kind: "tar", kib: estimateUnpackedKib(parts), packed: memoizeAsync(pack) } };
}

async function readTarRelease(file: string): Promise<ReleaseContents> {
  await checkGzipFile(file);
  const parts: ReleaseEntry[] = [];
  for await (const entry of readTarEntries(file)) {
    const { type, mode = 0, size, linkpath = "" } = entry;
    if (type === "Directory") continue;
    const fingerprint = linkpath === "" ? formatFileFingerprint(await hashStream(entry.body), mode) : `-> ${linkpath}`;
    parts.push({ path: entry.path.replace(/^\.\//, ""), fingerprint, bytes: size });
  }
  return {
    entries: parts,
    archive: { kind: "tar", kib: estimateUnpackedKib(parts), packed: memoizeAsync(() => readArchiveHashAndSize(file)) },
  };
}

async function readZipRelease(file: string): Promise<ReleaseContents> {
  const parts: ReleaseEntry[] = [];
  try {
    for await (const { path, type, mode, header, body } of readZipEntries(file)) {
      if (type === "folder") continue;
      const fingerprint =
        type === "link" ? `-> ${await text(body)}` : formatFileFingerprint(await hashStream(body), mode);
      parts.push({ path: path.replace(/^\.\//, ""), fingerprint, bytes: header.uncompressedSize });
    }
  } catch (error) {
    throw new Error(`cannot be read as a zip: ${(error as Error).message}`, { cause: error });
  }
  return {
    entries: parts,
    archive: { kind: "zip", kib: estimateUnpackedKib(parts), packed: memoizeAsync(() => readArchiveHashAndSize(file)) },
  };
}

/**
 * Returns the application release's path on the servers. Older ha-cluster versions named a zip by the hash of the whole
 * file. An unchanged zip keeps that name, because a new name would rerun its database migration and undo a rollback.
 */
async function chooseReleasePath(
  file: string,
  { entries: parts, archive }: ReleaseContents,
  before: string | undefined,
): Promise<string> {
  const path = `releases/${computeReleaseName(file, parts)}`;
  if (archive?.kind !== "zip" || path === before) return path;
  const whole = { path: basename(file), fingerprint: (await archive.packed()).sha256, bytes: 0 };
  return before === `releases/${computeReleaseName(file, [whole])}` ? before : path;
}

/** Names a release by a hash of its contents, independent of file order, timestamps and archive format. */
function computeReleaseName(file: string, parts: readonly ReleaseEntry[]): string {
  const sorted = parts.map(({ path, fingerprint }) => `${fingerprint} ${path}\n`).sort();
  const id = hash("sha256", sorted.join("")).slice(0, 12);
  const name = basename(file)
    .replace(/\.(tar|tar\.gz|tgz|zip|war|jar)$/i, "")
    .replaceAll(/[^A-Za-z0-9._@+-]/g, "_")
    .replace(/^[^A-Za-z0-9]+/, "")
    .slice(0, 60);
  return `${name || "release"}-${id}`;
}

function formatReleaseListing(parts: readonly ReleaseEntry[]): string {
  const fits = (depth: number): boolean => {
    const keys = new Set<string>();
    return parts.every(({ path }) => keys.add(truncatePath(path, depth)).size <= MAX_RELEASE_LISTING_LINES);
  };
  const lines =
    parts.length <= MAX_RELEASE_LISTING_LINES
      ? parts
      : collapseListingToDepth(parts, [8, 7, 6, 5, 4, 3, 2].find(fits) ?? 1);
  return lines
    .map(({ path, fingerprint }) => `${fingerprint.replace(/^([0-9a-f]{12})[0-9a-f]{52}/, "$1")} ${path}\n`.trimStart())
    .sort()
    .join("");
}

function truncatePath(path: string, depth: number): string {
  const names = path.split("/");
  return names.length > depth ? `${names.slice(0, depth).join("/")}/…` : path;
}

/** Shortens a file listing by merging all paths deeper than `depth` into one entry per folder. */
function collapseListingToDepth(parts: readonly ReleaseEntry[], depth: number): ReleaseEntry[] {
  return [...Map.groupBy(parts, ({ path }) => truncatePath(path, depth))].map(([path, within]) => {
    const [only] = within;
    if (within.length === 1 && only!.path === path) return only!;
    const sorted = within.map((each) => `${each.fingerprint} ${each.path}`).sort();
    return { path, fingerprint: hash("sha256", sorted.join("\n")), bytes: 0 };
  });
}

function estimateUnpackedKib(parts: readonly ReleaseEntry[]): number {
  // Each file occupies whole blocks of 4 KiB.
  return parts.reduce((sum, { bytes }) => sum + Math.ceil(bytes / 4096) * 4 + 4, 0);
}

function memoizeAsync<T>(compute: () => Promise<T>): () => Promise<T> {
  let cached: Promise<T> | undefined;
  return () => (cached ??= compute());
}
