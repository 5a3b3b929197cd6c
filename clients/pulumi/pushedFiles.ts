import { SERVER_SCRIPTS_DIR } from "../../core/base/file";
import { expandBundle } from "../../core/render/bundle";

/** One of the three steps in which files are deployed to a server. */
export type DeploymentPart = "scripts" | "secrets" | "config";

/** A file that the last deployment installed on a server. */
export interface PushedFile {
  path: string;
  /** The file's permissions, in octal without leading zeros, as stat(1) prints them. */
  mode: string;
  owner: string;
  text: string;
  part: DeploymentPart;
}

const BUNDLE_FILE_HEADER = /^==> (\S+) (\d+) (\S+)(?: (\S+))?$/;

/**
 * Splits a file bundle, the text that carries a server's files, into those files. See core/render/bundle.ts.
 *
 * @param texts the contents of files that the bundle refers to only by name. A file missing from `texts` comes from an
 * older ha-cluster version and is skipped.
 */
export function parseBundleFiles(
  bundle: string,
  part: DeploymentPart,
  texts: Readonly<Record<string, string>> = {},
): PushedFile[] {
  const files: PushedFile[] = [];
  for (const line of expandBundle(bundle, texts).split("\n")) {
    if (line === "==> end") break;
    const [, path, mode, owner, unknown] = BUNDLE_FILE_HEADER.exec(line) ?? [];
    if (unknown !== undefined) continue;
    if (path !== undefined) files.push({ path, mode: normalizeFileMode(mode!), owner: owner!, text: "", part });
    else if (files.length > 0) files.at(-1)!.text += `${line}\n`;
  }
  return files;
}

const LEGACY_SCRIPT_PATTERN = /^install_script (\S+) <<'(\S+)'\n([\s\S]*?^)\2$/gm;

/** Extracts the server scripts from the installer that older ha-cluster versions stored in the Pulumi state. */
export function parseLegacyScripts(text: string): PushedFile[] {
  return [...text.matchAll(LEGACY_SCRIPT_PATTERN)].map(([, name, , script]) => ({
    path: `${SERVER_SCRIPTS_DIR}/${name!}`,
    mode: "755",
    owner: "root:root",
    text: script!,
    part: "scripts",
  }));
}

function normalizeFileMode(mode: string): string {
  return parseInt(mode, 8).toString(8);
}
