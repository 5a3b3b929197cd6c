/** What the application of a group is to run. */
export interface Release {
  /** Where it comes from, as the stack file has it. */
  from: string;
  /** Its folder on the servers, below /srv/app; it names the content. */
  path: string;
  /** What is in it, for people: a line each, with the beginning of its SHA-256. */
  files: string;
  /** Absent where it is not on this machine, and all servers have it. */
  archive?: Archive;
}

/** By the names of groups. */
export type Releases = Readonly<Record<string, Release>>;

/** What brings a release to servers; see node/bring-release.sh. */
export interface Archive {
  kind: "tar" | "zip";
  /** That it takes unpacked. */
  kib: number;
  /** Made when it is first asked for: of a large folder that takes seconds. */
  packed: () => Promise<Packed>;
}

export interface Packed {
  path: string;
  sha256: string;
  kib: number;
}

/** The file that tells a server its release; see node/follow-release.sh. */
export const RELEASE_FILE = "/etc/ha-cluster/release";

/** How many releases stay, where the stack file says it. */
export const KEEP_FILE = "/etc/ha-cluster/keep-releases";

/** The command that a release needs once, on the one server of a group that runs it. */
export const MIGRATE_FILE = "/etc/ha-cluster/migrate";

/** What the state keeps of releases. */
export type Known = Readonly<Record<string, Pick<Release, "from" | "path" | "files">>>;

export function known(releases: Releases): Known {
  return Object.fromEntries(
    Object.entries(releases).map(([group, { from, path, files }]) => [group, { from, path, files }]),
  );
}

/** In an operator's words, what is another release, and which files of it are others; a line for each group. */
export function describeReleaseChanges(releases: Releases, before: Known): string[] {
  const lines = Object.entries(releases).flatMap(([group, { path, files }]) => {
    const former = before[group];
    if (former?.path === path) return [];
    if (!former) return [`${group}: its applications run ${path}`];
    const [old, now] = [filesIn(former.files), filesIn(files)];
    const changed = [...now].filter(([file, says]) => old.has(file) && old.get(file) !== says);
    const parts: [string, string[]][] = [
      ["changed", changed.map(([file]) => file)],
      ["new", [...now.keys()].filter((file) => !old.has(file))],
      ["gone", [...old.keys()].filter((file) => !now.has(file))],
    ];
    const words = parts.flatMap(([what, all]) => (all.length === 0 ? [] : [`${what} ${some(all)}`]));
    return [`${group}: its applications run ${path} in the place of ${former.path}; ${words.join("; ")}`];
  });
  // Said beforehand: of that the provider tells only that it failed to write a file, and after its error no program is heard.
  const cut = "a release whose copy breaks off changes nothing on that server: `pulumi up` again";
  return lines.length === 0 ? [] : [...lines, cut];
}

function filesIn(listing: string): Map<string, string> {
  const lines = listing.split("\n").filter((line) => line !== "");
  return new Map(
    lines.map((line) => {
      const [, says = "", file = line] = /^([0-9a-f]{12}(?: runs)?|-> \S+) (.*)$/.exec(line) ?? [];
      return [file, says];
    }),
  );
}

function some(files: readonly string[]): string {
  const [first, more] = [files.slice(0, 5), files.length - 5];
  return `${first.join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}

/** A plan whose application servers are told what to run. */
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
