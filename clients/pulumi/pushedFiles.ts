import { SCRIPTS } from "../../core/base/file";
import { unabridged } from "../../core/render/bundle";

/** Which of a machine's three pushes brings it back; see components/remote.ts. */
export type Part = "scripts" | "secrets" | "config";

/** One file that the last deployment put on a machine. */
export interface PushedFile {
  path: string;
  /** Octal without leading zeros, as stat(1) prints it. */
  mode: string;
  owner: string;
  text: string;
  part: Part;
}

const HEADER = /^==> (\S+) (\d+) (\S+)(?: (\S+))?$/;

/**
 * The files of a bundle; the reverse of core/render/bundle.ts.
 *
 * @param texts of those that a bundle has by name alone; what is not among them is an earlier release's, and nobody knows it any more
 */
export function filesOfBundle(bundle: string, part: Part, texts: Readonly<Record<string, string>> = {}): PushedFile[] {
  const files: PushedFile[] = [];
  for (const line of unabridged(bundle, texts).split("\n")) {
    if (line === "==> end") break;
    const [, path, mode, owner, unknown] = HEADER.exec(line) ?? [];
    if (unknown !== undefined) continue;
    if (path !== undefined) files.push({ path, mode: plain(mode!), owner: owner!, text: "", part });
    else if (files.length > 0) files.at(-1)!.text += `${line}\n`;
  }
  return files;
}

const INSTALLED = /^install_script (\S+) <<'(\S+)'\n([\s\S]*?^)\2$/gm;

/** The scripts in the text by which earlier releases had them installed, and which the Command of each machine carried. */
export function filesOfOldScripts(text: string): PushedFile[] {
  return [...text.matchAll(INSTALLED)].map(([, name, , script]) => ({
    path: `${SCRIPTS}/${name!}`,
    mode: "755",
    owner: "root:root",
    text: script!,
    part: "scripts",
  }));
}

function plain(mode: string): string {
  return parseInt(mode, 8).toString(8);
}
