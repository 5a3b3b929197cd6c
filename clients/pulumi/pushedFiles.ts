import { SERVER_SCRIPTS_DIR } from "../../core/base/file";
import { expandBundle } from "../../core/render/bundle";
import { insertSecrets, OWN_SECRETS_FOLDER } from "../../core/base/ownConfig";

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
  /** Set for a configuration file into which the server inserted secrets. Its text must not be printed. */
  hasSecrets?: true;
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

/** Replaces the secret placeholders in the operator's own files, as the server did when it installed them. */
export function withOwnSecrets(files: PushedFile[]): PushedFile[] {
  const prefix = `${OWN_SECRETS_FOLDER}/`;
  const secrets = Object.fromEntries(
    files
      .filter(({ path }) => path.startsWith(prefix))
      .map(({ path, text }) => [path.slice(prefix.length), text.slice(0, -1)]),
  );
  return files.map((file) => {
    const text = file.part === "config" ? insertSecrets(file.text, secrets) : file.text;
    return text === file.text ? file : { ...file, text, hasSecrets: true };
  });
}

const LEGACY_SCRIPT_PATTERN = /^install_script (\S+) <<'(\S+)'\n([\s\S]*?^)\2$/gm;

/** Extracts the server scripts from the installer that older ha-cluster versions stored in the Pulumi state. */
export function parseLegacyScripts(text: string): PushedFile[] {
  return [...text.matchAll(LEGACY_SCRIPT_PATTERN)].map(([, name, , script]) => describePushedScript(name!, script!));
}

export function describePushedScript(name: string, text: string): PushedFile {
  return { path: `${SERVER_SCRIPTS_DIR}/${name}`, mode: "755", owner: "root:root", text, part: "scripts" };
}

function normalizeFileMode(mode: string): string {
  return parseInt(mode, 8).toString(8);
}
