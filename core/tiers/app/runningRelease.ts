/** What `switch-release.sh --list` says of one application server. Releases by their names, as folders below /srv/app/releases. */
export interface Running {
  /** Its host name. */
  name: string;
  runs: string;
  /** What ran before that. */
  previous?: string;
  /** What the stack file said when it was last pushed to. */
  file?: string;
  /** All that it has, the newest first. */
  has: string[];
}

export function runningOf(name: string, text: string): Running {
  const said = (word: string): string[] =>
    [...text.matchAll(new RegExp(`^${word} (?:releases/)?(.+)$`, "gm"))].map(([, release]) => release!);
  const [runs = "", previous, file] = ["runs", "previous", "file"].map((word) => said(word)[0]);
  return {
    ...{ name, runs, has: said("has") },
    ...(previous !== undefined && { previous }),
    ...(file !== undefined && { file }),
  };
}

/** The release that an operator means of a server; nothing where it has none such. */
export function target({ previous, has }: Running, wanted: string): string | undefined {
  const release = wanted === "previous" ? previous : wanted;
  return release !== undefined && has.includes(release) ? release : undefined;
}

/** Who comes to run which release, and who has none such; or why nobody does. */
export type Switch = { release: string; servers: Running[]; without: Running[] } | string;

/** @param wanted a release by its name, or `previous`; that has to be the same one on all: not so when some have gone back already */
export function switchTo(wanted: string, all: readonly Running[]): Switch {
  const servers = all.filter((each) => target(each, wanted) !== undefined);
  const [release, ...others] = new Set(servers.map((each) => target(each, wanted)!));
  const names = all.map(({ name }) => name).join(", ");
  if (release === undefined) return `there is no release ${wanted} on ${names}`;
  if (others.length > 0) return `${wanted} is not the same release on all of them: write its name`;
  return { release, servers, without: all.filter((each) => !servers.includes(each)) };
}

/** What the servers of its group are called: before datacenter and number, which may have hyphens as well. */
export function groupOf({ id, files }: { id: string; files: readonly { text: string }[] }): string {
  const told = files.map(({ text }) => text).join("\n");
  const host = groupOfHost(id, told);
  if (host !== undefined) return host;
  const [, datacenter = ""] = /^DATACENTER=(.+)$/m.exec(told) ?? [];
  return id.replace(/-\d+$/, "").replace(new RegExp(`-${datacenter}$`), "");
}

/**
 * The same of a host that somebody else built, whose id ends with its name; nothing of a machine that is made.
 *
 * @param told what was pushed there
 */
export function groupOfHost(id: string, told: string): string | undefined {
  const [, name] = /^SERVER_NAME=(.+)$/m.exec(told) ?? [];
  return name !== undefined && id.endsWith(`-${name}`) ? id.slice(0, -name.length - 1) : undefined;
}
