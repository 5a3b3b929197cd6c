import { createHash } from "node:crypto";
import type { Role } from "../plan/servers";
import { bundle, textsByName } from "./bundle";

/** The scripts of core/scripts/ by their names. */
export type Scripts = Record<string, string>;

/** Who alone has a script, by its name: `ROLE` or `ROLE/TIER`, several with commas. All machines have those that are not here. */
export type Owners = Partial<Record<string, string>>;

/** The scripts of all roles. */
export interface AllScripts {
  scripts: Scripts;
  owners: Owners;
}

/**
 * What a machine of that role and tier has, and no more: a change of another one's scripts does not touch it.
 *
 * @param tier its folder; without it, those of all tiers of the role
 */
export function scriptsOf(all: AllScripts, role: Role, tier?: string): Scripts {
  const own = [undefined, ...(tier === undefined ? tiersOf(all, role) : [tier])];
  return Object.fromEntries(
    Object.entries(all.scripts).filter(([name]) => tiersIn(all.owners[name], role).some((each) => own.includes(each))),
  );
}

/** Those of a role that have scripts of their own. */
export function tiersOf({ owners }: AllScripts, role: Role): string[] {
  return [...new Set(Object.values(owners).flatMap((each) => tiersIn(each, role)))].filter(
    (each) => each !== undefined,
  );
}

/** Among a script's owners; `undefined` is the whole role. */
function tiersIn(owners: string | undefined, role: Role): (string | undefined)[] {
  // A witness asks the databases as they ask each other.
  const wanted = role === "witness" ? "database" : role;
  return (owners ?? wanted)
    .split(",")
    .map((each) => each.split("/"))
    .filter(([each]) => each === wanted)
    .map(([, tier]) => tier);
}

const MARK = "HA-CLUSTER-END-OF-SCRIPT";

/** What an operator reads in a preview, once for all machines; `npm run verify` takes the texts from there. */
export interface Shown {
  /** A line for each script with what its text comes to, so that it is clear whose lines have changed, and with its owner. */
  names: string;
  /** All texts, as {@link bundle} has them. */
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

/** The reverse. Earlier releases name no owners, as all their machines have everything. */
export function readShown({ names, texts }: Shown): AllScripts {
  const owned = [...names.matchAll(/^\S+ (\S+) (\S+)$/gm)].map(([, name, role]) => [name!, role] as const);
  return { scripts: textsByName(texts), owners: Object.fromEntries(owned) };
}

/** Of all texts and names, by which machines, state and operators call them; core/scripts/push/upgrade.sh finds the same. */
export function versionOf(scripts: Scripts): string {
  const lines = namesOf(scripts).map((name) => `${sum(withNewline(scripts[name]!))}  ${name}\n`);
  return sum(lines.join("")).slice(0, 12);
}

/**
 * A machine's scripts as one shell script that stages them beside `directory` and has them take their place there; its arguments are those
 * of core/scripts/push/upgrade.sh. It needs nothing but sh on the machine. The braces make it all or nothing: a shell takes the end of a text that
 * was cut on its way for the end of a here-document, and would stage half a script.
 *
 * @param state where pushes lock each other out
 */
export function selfExtracting(scripts: Scripts, directory: string, state: string): string {
  const names = namesOf(scripts);
  for (const name of names) {
    if (scripts[name]!.split("\n").includes(MARK)) throw new Error(`${name} has a line ${MARK}`);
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

/** The end mark of a here-document stands on a line of its own. */
function withNewline(text: string): string {
  return text.endsWith("\n") ? text : `${text}\n`;
}
