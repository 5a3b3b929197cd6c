import { SERVER_SCRIPTS_DIR } from "../base/file.ts";
import { expandBundle, parseBundle } from "../push/render/bundle.ts";
import { insertSecrets, OWN_SECRETS_FOLDER } from "../hosts/ownConfigFiles.ts";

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

/**
 * Splits a file bundle, the text that carries a server's files, into those files. See core/push/render/bundle.ts.
 *
 * @param texts the contents of files that the bundle refers to only by name. A file missing from `texts` comes from an
 * older ha-cluster version and is skipped.
 */
export function parseBundleFiles(
  bundle: string,
  part: DeploymentPart,
  texts: Readonly<Record<string, string>> = {},
): PushedFile[] {
  return parseBundle(expandBundle(bundle, texts))
    .filter(({ reference }) => reference === undefined)
    .map((file) => ({ ...file, mode: parseInt(file.mode, 8).toString(8), part }));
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

export function describePushedScript(name: string, text: string): PushedFile {
  return { path: `${SERVER_SCRIPTS_DIR}/${name}`, mode: "755", owner: "root:root", text, part: "scripts" };
}
