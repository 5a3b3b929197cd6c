import { hash } from "node:crypto";
import type { Role } from "../../plan/servers.ts";
import { bundleFiles, parseBundleFileContents } from "./bundle.ts";

/** The contents of the server scripts, by file name. */
export type Scripts = Record<string, string>;

/**
 * Maps a script's name to the servers that get it: `ROLE` or `ROLE/TIER`, separated by commas. TIER is a runtime,
 * database engine or data store. All servers get the unlisted scripts.
 */
export type ServerRolesByScript = Partial<Record<string, string>>;

/** The scripts for all server roles, and the roles on which each script is installed. */
export interface ScriptsWithRoles {
  scripts: Scripts;
  owners: ServerRolesByScript;
}

/**
 * Selects the scripts for one server role and its runtime, database engine or data store, so that a change to any other
 * script does not affect the server.
 *
 * @param tier the name of the runtime, engine or store; if absent, the scripts for all of them are included
 */
export function selectScriptsForRole(all: ScriptsWithRoles, role: Role, tier?: string): Scripts {
  const selectedTiers = [undefined, ...(tier === undefined ? listSoftwareWithScripts(all, role) : [tier])];
  return Object.fromEntries(
    Object.entries(all.scripts).filter(([name]) =>
      parseSoftwareForRole(all.owners[name], role).some((each) => selectedTiers.includes(each)),
    ),
  );
}

/** Lists the runtimes, database engines or data stores that have their own scripts for a server role. */
export function listSoftwareWithScripts({ owners }: ScriptsWithRoles, role: Role): string[] {
  return [...new Set(Object.values(owners).flatMap((each) => parseSoftwareForRole(each, role)))].filter(
    (each) => each !== undefined,
  );
}

/**
 * Parses a script's `ROLE/TIER` list, and returns the runtimes, database engines or data stores named for `role`. An
 * `undefined` entry stands for every server of the role.
 */
function parseSoftwareForRole(owners: string | undefined, role: Role): (string | undefined)[] {
  // The quorum witness gets the database servers' scripts, because it uses them to query the database nodes.
  const ownerRole = role === "witness" ? "database" : role;
  return (owners ?? ownerRole)
    .split(",")
    .map((each) => each.split("/"))
    .filter(([each]) => each === ownerRole)
    .map(([, tier]) => tier);
}

const HEREDOC_DELIMITER = "HA-CLUSTER-END-OF-SCRIPT";

/**
 * The server scripts as `pulumi preview` shows them, once for all servers. `ha-cluster verify` reads their contents
 * from here.
 */
export interface ScriptManifest {
  /**
   * One line per script with its digest, name and server roles, so that `pulumi preview` shows which scripts changed.
   */
  names: string;
  /** The contents of all scripts, in the format of {@link bundleFiles}. */
  texts: string;
}

export function createScriptManifest({ scripts, owners }: ScriptsWithRoles, directory: string): ScriptManifest {
  return {
    names: sortedScriptNames(scripts)
      .map((name) => `${digestScript(scripts[name]!).slice(0, 12)} ${[name, owners[name] ?? []].flat().join(" ")}\n`)
      .join(""),
    texts: bundleFiles(
      sortedScriptNames(scripts).map((name) => ({ path: `${directory}/${name}`, mode: "0755", text: scripts[name]! })),
    ),
  };
}

/**
 * Parses a manifest back into the server scripts and their roles. Manifests of earlier ha-cluster versions record no
 * roles, because those versions installed every script on every server.
 */
export function parseScriptManifest({ names, texts }: ScriptManifest): ScriptsWithRoles {
  const owned = [...names.matchAll(/^\S+ (\S+) (\S+)$/gm)].map(([, name, role]) => [name!, role] as const);
  return { scripts: parseBundleFileContents(texts), owners: Object.fromEntries(owned) };
}

/**
 * The version that identifies a set of scripts: a digest of all names and contents. upgrade.sh computes the same value.
 */
export function computeScriptsVersion(scripts: Scripts): string {
  const lines = sortedScriptNames(scripts).map((name) => `${digestScript(scripts[name]!)}  ${name}\n`);
  return hash("sha256", lines.join("")).slice(0, 12);
}

/**
 * Packs a server's scripts into one shell script, which stages them next to `directory` and then swaps them in. It
 * takes the arguments of upgrade.sh and needs only sh. The braces make the shell read the whole text first. Otherwise
 * it would treat a truncated transfer as the end of a here-document, and stage a partial script.
 *
 * @param state the directory of the lock file that serializes pushes
 */
export function renderScriptInstaller(scripts: Scripts, directory: string, state: string): string {
  const names = sortedScriptNames(scripts);
  for (const name of names) {
    if (scripts[name]!.split("\n").includes(HEREDOC_DELIMITER))
      throw new Error(`${name} has a line ${HEREDOC_DELIMITER}, which is reserved as the here-document delimiter`);
  }
  return `{
set -eu
trap '' HUP PIPE
mkdir -p ${state}
chmod 0700 ${state}
exec 9>${state}/lock
flock -w 120 9 || {
    echo "Another push has held this server's lock for two minutes. Wait for it to finish, then run pulumi up again." >&2
    exit 1
}
umask 022
rm -rf ${directory}.new
mkdir -p ${directory}.new
cd ${directory}.new
${names.map((name) => `cat >${name} <<'${HEREDOC_DELIMITER}'\n${withTrailingNewline(scripts[name]!)}${HEREDOC_DELIMITER}\n`).join("")}chmod 0755 -- *
code=0
sh ./upgrade.sh "$@" || code=$?
if [ -e ${directory}.new ]; then
    echo "refused, nothing was touched: upgrade.sh exited unexpectedly (exit code $code)" >&2
    rm -rf ${directory}.new
    exit 1
fi
exit $code
}
`;
}

function sortedScriptNames(scripts: Scripts): string[] {
  return Object.keys(scripts).sort();
}

const digestsByText = new Map<string, string>();

/** Remembers its results, because each script belongs to the sets of many roles and servers. */
function digestScript(text: string): string {
  return digestsByText.getOrInsertComputed(text, () => hash("sha256", withTrailingNewline(text)));
}

/** Ensures a final newline, because the delimiter of a here-document must be on its own line. */
function withTrailingNewline(text: string): string {
  return text.endsWith("\n") ? text : `${text}\n`;
}
