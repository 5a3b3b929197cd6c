/** The application code that a group is to run. */
export interface Release {
  /** The source path, as written in the stack file. */
  from: string;
  /** Its folder on the servers, relative to /srv/app. The name is derived from the content. */
  path: string;
  /** A readable listing: one line per file, with the start of its SHA-256. */
  files: string;
  /** Absent if the release is not on this machine but all servers already have it. */
  archive?: ReleaseArchive;
}

/** Releases by group name. */
export type Releases = Readonly<Record<string, Release>>;

/** The archive in which a release is uploaded; see bring-release.sh. */
export interface ReleaseArchive {
  kind: "tar" | "zip";
  /** The unpacked size. */
  kib: number;
  /** Creates the archive on first use, which takes seconds for a large folder. */
  packed: () => Promise<PackedArchive>;
}

export interface PackedArchive {
  path: string;
  sha256: string;
  kib: number;
}

/** The file that names the release that a server is to run; see follow-release.sh. */
export const RELEASE_FILE = "/etc/ha-cluster/release";

/** The file with the number of releases to keep, if the stack file sets it. */
export const KEEP_FILE = "/etc/ha-cluster/keep-releases";

/** The file with the migration command. Only the one server of a group that runs migrations has it. */
export const MIGRATE_FILE = "/etc/ha-cluster/migrate";

/** The part of each release that is saved in the state. */
export type RecordedReleases = Readonly<Record<string, Pick<Release, "from" | "path" | "files">>>;

export function toRecordedReleases(releases: Releases): RecordedReleases {
  return Object.fromEntries(
    Object.entries(releases).map(([group, { from, path, files }]) => [group, { from, path, files }]),
  );
}

/** Describes the changed releases and their changed files for the operator, one line per group. */
export function describeReleaseChanges(releases: Releases, before: RecordedReleases): string[] {
  const lines = Object.entries(releases).flatMap(([group, { path, files }]) => {
    const former = before[group];
    if (former?.path === path) return [];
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
  // Printed in advance: the provider only reports that it failed to write a file, and the program's output after that
  // error is lost.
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
export function withReleases<P extends { appServers: { group: string; release?: string }[] }>(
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
