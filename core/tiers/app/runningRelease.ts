/** The output of `switch-release.sh --list` on one application server. Releases are folder names in /srv/app/releases. */
export interface ServerReleases {
  /** The server's host name. */
  name: string;
  /** The name of the application release that the server runs. */
  running: string;
  /** The release that ran before the current one. */
  previous?: string;
  /** The application release that the stack file specified when the server was last configured. */
  inStackFile?: string;
  /** All releases on the server, newest first. */
  installed: string[];
  /** The installed releases whose last build, migration or start failed on this server. Absent if there are none. */
  failed?: string[];
  /** The Debian version and architecture of the servers whose builds this one can copy. Absent if it copies none. */
  platform?: string;
  /** Set if the group's variables have changed since the running release was built. */
  hasStaleBuild?: true;
  /** Set if the server can record a complete rollout, for its peers to catch up with. */
  catchesUp?: true;
  /** The origins of the releases from `ha-cluster deploy`, by release. Absent if there are none. */
  origins?: Record<string, ReleaseOrigin>;
}

export interface ReleaseOrigin {
  time: string;
  commit: string | null;
  /** The name of the deploy key. */
  deployer: string;
}

/** What a server records as the commit of a release from outside a git checkout. */
export const UNKNOWN_COMMIT = "none";

export function parseServerReleases(name: string, text: string): ServerReleases {
  const valuesOf = (word: string): string[] =>
    [...text.matchAll(new RegExp(`^${word} (?:releases/)?(.+)$`, "gm"))].map(([, release]) => release!);
  const [running = "", previous, inStackFile, platform] = ["runs", "previous", "file", "platform"].map(
    (word) => valuesOf(word)[0],
  );
  const origins = valuesOf("origin").map((line): [string, ReleaseOrigin] => {
    const [release = "", time = "", commit = "", deployer = ""] = line.split(" ");
    return [release, { time, commit: commit === UNKNOWN_COMMIT ? null : commit, deployer }];
  });
  const failed = valuesOf("failed").filter((release) => valuesOf("has").includes(release));
  return {
    ...(failed.length > 0 && { failed }),
    ...(origins.length > 0 && { origins: Object.fromEntries(origins) }),
    ...{ name, running, installed: valuesOf("has") },
    ...(previous !== undefined && { previous }),
    ...(inStackFile !== undefined && { inStackFile }),
    ...(platform !== undefined && { platform }),
    ...(/^stale$/m.test(text) && { hasStaleBuild: true }),
    ...(/^catches-up$/m.test(text) && { catchesUp: true }),
  };
}

export const STALE_BUILD_WARNING =
  "warning: the group's variables have changed since the running release was built. If its build reads them, run: ha-cluster rebuild";

/** Returns NAME for a rebuild, which is called NAME.rNUMBER; see create_release_for_rebuild in prepare-release.sh. */
export function stripRebuildSuffix(release: string): string {
  return release.replace(/\.r\d+$/, "");
}

export function nameNextRebuild(release: string, installed: readonly string[]): string {
  const base = stripRebuildSuffix(release);
  const numbers = installed.flatMap((each) =>
    stripRebuildSuffix(each) === base ? Number(each.slice(base.length + 2)) : [],
  );
  return `${base}.r${Math.max(0, ...numbers) + 1}`;
}

/** Resolves a release name, or `previous`, on one server. Returns undefined if the server does not have that release. */
export function resolveRelease({ previous, installed }: ServerReleases, wanted: string): string | undefined {
  const release = wanted === "previous" ? previous : wanted;
  return release !== undefined && installed.includes(release) ? release : undefined;
}

/** The release to switch to, with the servers that have it and those that do not; or an error message. */
export type ReleaseSwitch = { release: string; servers: ServerReleases[]; missingOn: ServerReleases[] } | string;

/**
 * Determines which servers can switch to the release `wanted`: a release name, or `previous`. `previous` is rejected if
 * it differs between servers, as it does when some have already rolled back.
 */
export function planReleaseSwitch(wanted: string, all: readonly ServerReleases[]): ReleaseSwitch {
  const servers = all.filter((each) => resolveRelease(each, wanted) !== undefined);
  const [release, ...others] = new Set(servers.map((each) => resolveRelease(each, wanted)!));
  const names = all.map(({ name }) => name).join(", ");
  if (release === undefined) return `there is no release ${wanted} on ${names}`;
  if (others.length > 0) return `${wanted} is not the same release on all servers; specify the release by name`;
  return { release, servers, missingOn: all.filter((each) => !servers.includes(each)) };
}
