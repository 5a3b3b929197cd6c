import { createHash } from "node:crypto";
import type { Role } from "../plan/servers";
import { bundle, textsByName } from "./bundle";

/** The contents of the server scripts, by file name. */
export type Scripts = Record<string, string>;

/**
 * Maps a script's name to the servers that get it: `ROLE` or `ROLE/TIER`, separated by commas. All servers get the
 * unlisted scripts.
 */
export type Owners = Partial<Record<string, string>>;

/** The scripts of all roles. */
export interface AllScripts {
  scripts: Scripts;
  owners: Owners;
}

/**
 * Selects the scripts for one role and tier, so that a change to any other script does not affect the server.
 *
 * @param tier the tier's folder name; if absent, the scripts of all the role's tiers are included
 */
export function scriptsOf(all: AllScripts, role: Role, tier?: string): Scripts {
  const selectedTiers = [undefined, ...(tier === undefined ? tiersOf(all, role) : [tier])];
  return Object.fromEntries(
    Object.entries(all.scripts).filter(([name]) =>
      tiersIn(all.owners[name], role).some((each) => selectedTiers.includes(each)),
    ),
  );
}

/** Lists the tiers of a role that have their own scripts. */
export function tiersOf({ owners }: AllScripts, role: Role): string[] {
  return [...new Set(Object.values(owners).flatMap((each) => tiersIn(each, role)))].filter(
    (each) => each !== undefined,
  );
}

/** Lists the tiers of a role among a script's owners. `undefined` stands for the whole role. */
function tiersIn(owners: string | undefined, role: Role): (string | undefined)[] {
  // A witness queries the database nodes with the same scripts that the nodes use.
  const ownerRole = role === "witness" ? "database" : role;
  return (owners ?? ownerRole)
    .split(",")
    .map((each) => each.split("/"))
    .filter(([each]) => each === ownerRole)
    .map(([, tier]) => tier);
}

const MARK = "HA-CLUSTER-END-OF-SCRIPT";

/** The scripts as a preview shows them, once for all servers. `ha-cluster verify` reads their contents from here. */
export interface Shown {
  /** One line per script with its digest, name and owners, so that a preview shows which scripts changed. */
  names: string;
  /** The contents of all scripts, in the format of {@link bundle}. */
  texts: string;
}

export function shown({ scripts, owners }: AllScripts, directory: string): Shown {
  return {
    names: namesOf(scripts)
      .map(
        (name) => `${sum(withNewline(scripts[name]!)).slice(0, 12)} ${[name, owners[name] ?? []].flat().join(" ")}\n`,
      )
      .join(""),
    texts: bundle(
      namesOf(scripts).map((name) => ({ path: `${directory}/${name}`, mode: "0755", text: scripts[name]! })),
    ),
  };
}

/** The inverse of {@link shown}. Earlier versions record no owners, because all their servers have every script. */
export function readShown({ names, texts }: Shown): AllScripts {
  const owned = [...names.matchAll(/^\S+ (\S+) (\S+)$/gm)].map(([, name, role]) => [name!, role] as const);
  return { scripts: textsByName(texts), owners: Object.fromEntries(owned) };
}

/**
 * The version that identifies a set of scripts: a digest of all names and contents. upgrade.sh computes the same value.
 */
export function versionOf(scripts: Scripts): string {
  const lines = namesOf(scripts).map((name) => `${sum(withNewline(scripts[name]!))}  ${name}\n`);
  return sum(lines.join("")).slice(0, 12);
}

/**
 * Packs a server's scripts into one shell script, which stages them next to `directory` and then swaps them in. It
 * takes the arguments of upgrade.sh and needs only sh. The braces make the shell read the whole text first. Otherwise
 * it would treat a truncated transfer as the end of a here-document, and stage a partial script.
 *
 * @param state the directory of the lock file that serializes pushes
 */
export function selfExtracting(scripts: Scripts, directory: string, state: string): string {
  const names = namesOf(scripts);
  for (const name of names) {
    if (scripts[name]!.split("\n").includes(MARK))
      throw new Error(`${name} has a line ${MARK}, which is reserved as the here-document delimiter`);
  }
  return `{
set -eu
trap '' HUP PIPE
mkdir -p ${state}
chmod 0700 ${state}
exec 9>${state}/lock
flock -w 120 9 || {
    echo "a push has been running on this machine for two minutes: wait for it, then run up again" >&2
    exit 1
}
umask 022
rm -rf ${directory}.new
mkdir -p ${directory}.new
cd ${directory}.new
${names.map((name) => `cat >${name} <<'${MARK}'\n${withNewline(scripts[name]!)}${MARK}\n`).join("")}chmod 0755 -- *
code=0
sh ./upgrade.sh "$@" || code=$?
if [ -e ${directory}.new ]; then
    echo "refused, nothing was touched: upgrade.sh ended before its end (exit code $code)" >&2
    rm -rf ${directory}.new
    exit 1
fi
exit $code
}
`;
}

function namesOf(scripts: Scripts): string[] {
  return Object.keys(scripts).sort();
}

function sum(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

/** Ensures a final newline, because the delimiter of a here-document must be on its own line. */
function withNewline(text: string): string {
  return text.endsWith("\n") ? text : `${text}\n`;
}
