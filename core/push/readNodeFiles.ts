import { readFileSync, readdirSync } from "node:fs";
import { basename, dirname, join, relative, sep } from "node:path";
import { isScript } from "./render/bundle.ts";
import { RUNTIMES } from "../tiers/app/runtimes.ts";
import { STORES } from "../tiers/store/stores.ts";
import { collectSharedFileContents } from "./render/common.ts";
import type { ScriptsWithRoles, ServerRolesByScript } from "./render/scripts.ts";
import { fillScriptConstants } from "./scriptConstants.ts";
import { listSampleAppPaths, type SampleAppFiles } from "../tiers/app/samples.ts";
import { DATABASE_ENGINES } from "../tiers/database/engines.ts";

/**
 * The scripts that are installed on servers, the static files uploaded with them ({@link collectSharedFileContents}), and the
 * scripts that are run over SSH without being installed.
 */
export interface NodeFiles extends ScriptsWithRoles {
  /** The script that authorizes an SSH user. */
  login: string;
  /** The script that revokes an SSH client key. */
  revokeKey: string;
  /** The script that adds an SSH host key, or removes all others. */
  hostKey: string;
  /** The script that sets the accepted database passwords, by engine. */
  passwords: Readonly<Record<string, string>>;
  samples: SampleAppFiles;
}

const PROJECT_ROOT = join(import.meta.dirname, "..", "..");

/** The folders whose scripts are installed only on certain roles. */
const ROLES_BY_FOLDER: ServerRolesByScript = {
  "core/tiers/app": "app-server",
  "core/tiers/balancer": "load-balancer",
  "core/tiers/backup": "database,store,storage",
  "core/tiers/compact": "host",
  "core/tiers/database": "database",
  "core/tiers/elected": "database,store",
  "core/tiers/storage": "storage",
  "core/tiers/store": "store",
};

/** Reads one script that runs on servers; see {@link readScripts}. */
export function readScript(path: string): string {
  return readScripts([path])[0]!;
}

/**
 * Reads scripts that run on servers, in the order of `paths`.
 *
 * @throws if any has Windows line endings: a server would look for the interpreter `/bin/sh\r`, and keepalived would
 * run without its checks
 */
export function readScripts(paths: readonly string[]): string[] {
  const texts = paths.map((path) => readFileSync(path, "utf8"));
  const withCrLf = paths.filter((_, index) => texts[index]!.includes("\r")).map((path) => relative(PROJECT_ROOT, path));
  if (withCrLf.length === 0) return texts;
  const [first, ...others] = withCrLf;
  throw new Error(
    `${first!}${others.length === 0 ? " has" : ` and ${others.length} more of this program's files have`} Windows line endings (CR LF), which servers cannot run. Nothing was changed. ` +
      "Check out the program again with git on this machine, or convert each file with `sed -i 's/\\r$//' FILE`",
  );
}

/** Reads all server scripts. On a server they are installed in a single folder, so their names must be unique. */
export function readNodeFiles(): NodeFiles {
  const [login, revokeKey, hostKey] = readScripts(
    ["login.sh", "forget.sh", "host-key.sh"].map((name) => join(import.meta.dirname, "on-demand", name)),
  ) as [string, string, string];
  const engines = Object.keys(DATABASE_ENGINES);
  const passwordScripts = readScripts(engines.map((name) => onDemandScriptPath(name, "passwords.sh")));
  const passwords = Object.fromEntries(engines.map((name, index) => [name, passwordScripts[index]!]));
  const paths = listSampleAppPaths();
  const texts = readScripts(paths.map((path) => join(PROJECT_ROOT, "core/tiers/app", path)));
  const samples = Object.fromEntries(paths.map((path, index) => [path, texts[index]!]));
  return { ...addServerScripts(collectSharedFileContents(samples)), login, revokeKey, hostKey, passwords, samples };
}

/** Returns the path of a database engine's or data store's script that is run over SSH without being installed. */
export function onDemandScriptPath(tier: string, name: string): string {
  return join(PROJECT_ROOT, "core", "tiers", tier in DATABASE_ENGINES ? "database" : "store", tier, "on-demand", name);
}

/** Leaves out the on-demand scripts, which are sent over SSH or in the user data. */
function addServerScripts(texts: ScriptsWithRoles): ScriptsWithRoles {
  const paths = ["core/hosts", "core/push", "core/tiers"]
    .flatMap((folder) =>
      readdirSync(join(PROJECT_ROOT, folder), { recursive: true, encoding: "utf8" }).map((path) =>
        join(PROJECT_ROOT, folder, path),
      ),
    )
    .filter((path) => isScript(path) && !["on-demand", "sample"].includes(basename(dirname(path))));
  const [scripts, owners] = [{ ...texts.scripts }, { ...texts.owners }];
  for (const [index, text] of readScripts(paths).entries()) {
    const name = basename(paths[index]!);
    if (name in scripts) throw new Error(`two server scripts are named ${name}`);
    scripts[name] = fillScriptConstants(text);
    owners[name] = rolesOfScript(paths[index]!);
  }
  return { scripts, owners };
}

function rolesOfScript(path: string): string | undefined {
  const [, top, folder, tier = ""] = relative(PROJECT_ROOT, path).split(sep);
  const roles = ROLES_BY_FOLDER[`core/${top!}/${folder!}`];
  return tier in { ...DATABASE_ENGINES, ...RUNTIMES, ...STORES } ? `${roles!}/${tier}` : roles;
}
