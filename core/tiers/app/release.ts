/** A version of the application code, to be deployed to a group of application servers. */
export interface Release {
  /** The local path of the application's folder or archive, as written in the stack file. */
  from: string;
  /**
   * The release's folder on the servers, relative to /srv/app. The folder name is derived from the release's content.
   */
  path: string;
  /** The list of the release's files: one line per file, with the start of its SHA-256. */
  files: string;
  /** If the release is an image: its reference with the digest, or the ID of the image in an archive. */
  image?: string;
  /** The archive to upload. Absent if the release is not on the local machine but all servers already have it. */
  archive?: ReleaseArchive;
  /**
   * Set instead of `archive` for a folder with a Dockerfile. Builds the image, once for each architecture.
   *
   * @param echo receives the builder's output
   * @throws an error whose message continues a sentence about the folder
   */
  buildArchive?: (architecture: string, echo?: (text: string) => void) => Promise<ReleaseArchive>;
}

/** The application release of each server group, keyed by the group's name. */
export type Releases = Readonly<Record<string, Release>>;

/** The file name that a release consisting of one jar has on the servers; see bring-release.sh. */
export const RELEASE_JAR_NAME = "app.jar";

export function isJarRelease(release: string | undefined): boolean {
  return /\.jar$/i.test(release ?? "");
}

/** The entry of a release's file list that stands for `dependencies`, `build` and `database`. */
export const BUILD_SETTINGS_ENTRY = "(build settings)";

/** Lists the settings that can give a release a new name although its archive stays the same. */
export function listReleaseNameInputs({ from, path, files, buildArchive }: Release): string[] {
  // A change to the folder need not change the image.
  if (buildArchive) return [path];
  return [from, ...files.split("\n").filter((line) => line.endsWith(BUILD_SETTINGS_ENTRY))];
}

/** The archive in which a release is uploaded; see bring-release.sh. */
export interface ReleaseArchive {
  kind: "tar" | "zip" | "jar";
  /** The size of the unpacked release in KiB. */
  kib: number;
  /** Creates the archive on first use, which takes seconds for a large folder. */
  packed: () => Promise<PackedArchive>;
  /** For an image archive: creates the archive without the layers that have these checksums. */
  packedWithout?: (layers: readonly string[]) => Promise<PackedArchive>;
}

export interface PackedArchive {
  path: string;
  sha256: string;
  kib: number;
}

/** The file that names the release that a server is to run; see follow-release.sh. */
export const TARGET_RELEASE_FILE = "/etc/ha-cluster/release";

/** The file with the number of releases to keep, if the stack file sets it. */
export const RELEASE_RETENTION_PATH = "/etc/ha-cluster/keep-releases";

/** The file with the migration command. Only the one server of a group that runs migrations has it. */
export const MIGRATION_COMMAND_PATH = "/etc/ha-cluster/migrate";

/** The fields of each application release that are saved in the Pulumi state. */
export type RecordedReleases = Readonly<Record<string, Pick<Release, "from" | "path" | "files">>>;

export function toRecordedReleases(releases: Releases): RecordedReleases {
  return Object.fromEntries(
    Object.entries(releases).map(([group, { from, path, files }]) => [group, { from, path, files }]),
  );
}

/** Describes the changed releases and their changed files for the operator, one line per group. */
export function describeReleaseChanges(releases: Releases, before: RecordedReleases): string[] {
  const lines = Object.entries(releases).flatMap(([group, { path, files, image }]) => {
    const former = before[group];
    if (former?.path === path) return [];
    if (image !== undefined)
      return [`${group}: deploys ${path} (${image})${former ? `, replacing ${former.path}` : ""}`];
    if (!former) return [`${group}: deploys ${path}`];
    const [old, now] = [parseFileListing(former.files), parseFileListing(files)];
    const changed = [...now].filter(([file, checksum]) => old.has(file) && old.get(file) !== checksum);
    const parts: [string, string[]][] = [
      ["changed", changed.map(([file]) => file)],
      ["new", [...now.keys()].filter((file) => !old.has(file))],
      ["removed", [...old.keys()].filter((file) => !now.has(file))],
    ];
    const summaries = parts.flatMap(([label, all]) => (all.length === 0 ? [] : [`${label} ${abbreviateList(all)}`]));
    return [`${group}: deploys ${path}, replacing ${former.path}; ${summaries.join("; ")}`];
  });
  // Print the retry hint before the upload starts. If an upload fails, the Pulumi provider only reports a file write
  // error, and any later output of the program is lost.
  const retryHint = "if the upload of a release is interrupted, that server is unchanged; run `pulumi up` again";
  return lines.length === 0 ? [] : [...lines, retryHint];
}

function parseFileListing(listing: string): Map<string, string> {
  const lines = listing.split("\n").filter((line) => line !== "");
  return new Map(
    lines.map((line) => {
      const [, checksum = "", file = line] = /^([0-9a-f]{12}(?: runs)?|-> \S+) (.*)$/.exec(line) ?? [];
      return [file, checksum];
    }),
  );
}

function abbreviateList(files: readonly string[]): string {
  const [first, more] = [files.slice(0, 5), files.length - 5];
  return `${first.join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}

/** Returns the plan with each application server's release path filled in. */
export function addReleasePathsToPlan<P extends { appServers: { group: string; release?: string }[] }>(
  plan: P,
  releases: Releases,
): P {
  return {
    ...plan,
    appServers: plan.appServers.map((node) => {
      const found = releases[node.group];
      return found ? { ...node, release: found.path } : node;
    }),
  };
}
