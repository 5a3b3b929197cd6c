import { readFileSync, readdirSync } from "node:fs";
import { basename, dirname, join, relative, sep } from "node:path";
import { isScript } from "../render/bundle";
import { RUNTIMES } from "../tiers/app/runtimes";
import { STORES } from "../tiers/store/stores";
import { commonTexts } from "../render/common";
import type { AllScripts, Owners } from "../render/scripts";
import { samplePaths, type Samples } from "../tiers/app/samples";
import { ENGINES } from "../tiers/database/engines";

/** Its scripts are all that machines have installed; beside them are texts that files are made of, see {@link commonTexts}. */
export interface NodeFiles extends AllScripts {
  /** What lets a user in; see core/scripts/login. */
  login: string;
  /** What lets nobody in by a key any more; likewise. */
  forget: string;
  /** What has sshd show another host key beside the old one, or alone; likewise. */
  hostKey: string;
  /** What has databases accept passwords, by their engine; see core/tiers/database. */
  passwords: Readonly<Record<string, string>>;
  samples: Samples;
}

const ROOT = join(__dirname, "..", "..");

/** Come over SSH when they are wanted, and are never installed. */
const VISITORS = ["inspect", "login", "preflight", "visitors"];

/** Folders whose scripts not all roles have. */
const OWNERS: Owners = {
  "core/scripts/balancer": "load-balancer",
  "core/scripts/keepalived": "load-balancer",
  "core/tiers/app": "app-server",
  "core/tiers/backup": "database,store",
  "core/tiers/database": "database",
  "core/tiers/elected": Object.keys(ENGINES)
    .filter((name) => ENGINES[name]!.writer === "elected")
    .map((name) => `database/${name}`)
    .concat("store")
    .join(),
  "core/tiers/store": "store",
};

/** The text of a file that machines run; see {@link allToRun}. */
export function readToRun(path: string): string {
  return allToRun([path])[0]!;
}

/**
 * The texts of files that machines run, in the order of their paths.
 *
 * @throws naming all that came here with line breaks of another system: a machine would look for an interpreter `/bin/sh\r`, and keepalived
 *   would go on without its checks
 */
export function allToRun(paths: readonly string[]): string[] {
  const texts = paths.map((path) => readFileSync(path, "utf8"));
  const foreign = paths.filter((_, index) => texts[index]!.includes("\r")).map((path) => relative(ROOT, path));
  if (foreign.length === 0) return texts;
  const [first, ...others] = foreign;
  throw new Error(
    `nothing was changed: ${first!}${others.length === 0 ? " has" : ` and ${others.length} more of this program's files have`} line breaks of Windows (CR LF), ` +
      "and no machine could run that: check this program out anew, by git on this machine, or take them off with `sed -i 's/\\r$//' FILE`",
  );
}

/** Reads core/scripts/ and core/tiers/. On a machine all scripts are in one folder, by their names alone. */
export function readNodeFiles(): NodeFiles {
  const [login, forget, hostKey] = allToRun(
    ["login.sh", "forget.sh", "host-key.sh"].map((name) => join(__dirname, "login", name)),
  ) as [string, string, string];
  const engines = Object.keys(ENGINES);
  const accepting = allToRun(engines.map((name) => visitor(name, "passwords.sh")));
  const passwords = Object.fromEntries(engines.map((name, index) => [name, accepting[index]!]));
  const paths = samplePaths();
  const texts = allToRun(paths.map((path) => join(ROOT, "core/tiers/app", path)));
  const samples = Object.fromEntries(paths.map((path, index) => [path, texts[index]!]));
  return { ...withScripts(commonTexts(samples)), login, forget, hostKey, passwords, samples };
}

/** Path of a script that comes to the servers of an engine or a store when it is wanted. */
export function visitor(tier: string, name: string): string {
  return join(ROOT, "core", "tiers", tier in ENGINES ? "database" : "store", tier, "visitors", name);
}

function withScripts(texts: AllScripts): AllScripts {
  const paths = ["core/scripts", "core/tiers"]
    .flatMap((folder) =>
      readdirSync(join(ROOT, folder), { recursive: true, encoding: "utf8" }).map((path) => join(ROOT, folder, path)),
    )
    .filter((path) => isScript(path) && ![...VISITORS, "sample"].includes(basename(dirname(path))));
  const [scripts, owners] = [{ ...texts.scripts }, { ...texts.owners }];
  for (const [index, text] of allToRun(paths).entries()) {
    const name = basename(paths[index]!);
    if (name in scripts) throw new Error(`two scripts of machines are called ${name}`);
    scripts[name] = text;
    owners[name] = ownerOf(paths[index]!);
  }
  return { scripts, owners };
}

function ownerOf(path: string): string | undefined {
  const [, top, folder, tier = ""] = relative(ROOT, path).split(sep);
  const roles = OWNERS[`core/${top!}/${folder!}`];
  return tier in { ...ENGINES, ...RUNTIMES, ...STORES } ? `${roles!}/${tier}` : roles;
}
