import { posix } from "node:path";
import type { ConfigFile } from "../../base/file.ts";

/** The prefix of each file's header line in a file bundle (several files joined into one text). */
const BUNDLE_HEADER_PREFIX = "==> ";
const BUNDLE_END = `${BUNDLE_HEADER_PREFIX}end\n`;

/**
 * Joins files into one plain text, which push.sh reads on stdin and in which `pulumi preview --diff` shows exactly the
 * changed lines. The last line distinguishes a complete bundle from one truncated by a broken connection.
 */
export function bundleFiles(files: readonly ConfigFile[]): string {
  const sorted = [...files].sort((a, b) => (a.path < b.path ? -1 : 1));
  return [...sorted.map(renderBundleSection), BUNDLE_END].join("");
}

export interface BundledFile {
  path: string;
  mode: string;
  owner: string;
  text: string;
  /** The name of the shared text that stands for the file's contents; see {@link compactBundle}. */
  reference?: string;
}

/** Reverses {@link bundleFiles}. */
export function parseBundle(bundle: string): BundledFile[] {
  return [...splitBundle(bundle)].map(([path, section]) => {
    const end = section.indexOf("\n");
    const [, , mode = "", owner = "", reference] = section.slice(0, end).split(" ");
    return { path, mode, owner, text: section.slice(end + 1), ...(reference && { reference }) };
  });
}

/**
 * Shrinks a file bundle by replacing contents that are the same in every cluster with references, so that the Pulumi
 * state and the preview contain them once instead of once per server. The header of such a file ends with the name of
 * the shared text.
 *
 * @param texts the shared texts by name
 */
export function compactBundle(text: string, texts: Readonly<Record<string, string>>): string {
  const names = new Map(Object.entries(texts).map(([name, each]) => [each, name]));
  return text.replaceAll(/^(==> .*)\n((?:(?!==> )[^\n]*\n)*)/gm, (section, header: string, body: string) =>
    names.has(body) ? `${header} ${names.get(body)!}\n` : section,
  );
}

/**
 * Replaces the references in a compacted file bundle with the files' contents, reversing {@link compactBundle}. An
 * unknown reference is left as it is.
 */
export function expandBundle(text: string, texts: Readonly<Record<string, string>>): string {
  return text.replaceAll(/^(==> \S+ \S+ \S+) (\S+)\n/gm, (line, header: string, name: string) =>
    texts[name] === undefined ? line : `${header}\n${texts[name]}`,
  );
}

/**
 * Whether a file name is that of a server script. Scripts are `.sh` files, `.pl` files if they need a socket or a system
 * call (every Debian and Ubuntu has perl-base), or `.py` files if they need a library.
 */
export function isScript(name: string): boolean {
  return /\.(sh|pl|py)$/.test(name);
}

/**
 * Extracts the static files that are uploaded together with the server scripts, by name. {@link compactBundle} replaces
 * copies of these files with references.
 */
export function extractSharedFileContents(scripts: string): Record<string, string> {
  return Object.fromEntries(Object.entries(parseBundleFileContents(scripts)).filter(([name]) => !isScript(name)));
}

/** Parses the output of {@link bundleFiles} into file contents by base name. All files must be in one directory. */
export function parseBundleFileContents(text: string): Record<string, string> {
  return Object.fromEntries(parseBundle(text).map((file) => [posix.basename(file.path), file.text]));
}

function renderBundleSection(file: ConfigFile): string {
  const text = file.text.endsWith("\n") ? file.text : `${file.text}\n`;
  if (text.includes("\r"))
    throw new Error(
      `${file.path} contains carriage returns, which would be read as part of the line: use Unix line endings`,
    );
  if (text.startsWith(BUNDLE_HEADER_PREFIX) || text.includes(`\n${BUNDLE_HEADER_PREFIX}`)) {
    throw new Error(
      `${file.path} has a line that starts with "${BUNDLE_HEADER_PREFIX}", which is reserved for separating the files uploaded to a server`,
    );
  }
  return `${BUNDLE_HEADER_PREFIX}${file.path} ${file.mode} root:${file.group ?? "root"}\n${text}`;
}

/** The sorted paths of the files that differ between two sets of configuration files, or exist in only one. */
export function changedFiles(before: string, after: string): string[] {
  const [old, now] = [splitBundle(before), splitBundle(after)];
  return [...new Set([...old.keys(), ...now.keys()])].filter((path) => old.get(path) !== now.get(path)).sort();
}

/**
 * Joins the configuration files that differ between `before` and `after` into one text. A removed file is represented
 * by its path alone.
 */
export function diffBundles(before: string, after: string): string {
  const now = splitBundle(after);
  return [...changedFiles(before, after).map((path) => now.get(path) ?? removedFileLine(path)), BUNDLE_END].join("");
}

/** Applies the changes from {@link diffBundles} to a server's concatenated configuration files. Idempotent. */
export function applyBundleDiff(text: string, changes: string): string {
  const files = new Map([...splitBundle(text), ...splitBundle(changes)]);
  const sorted = [...files].sort(([a], [b]) => (a < b ? -1 : 1));
  return [...sorted.filter(([path, each]) => each !== removedFileLine(path)).map(([, each]) => each), BUNDLE_END].join(
    "",
  );
}

function removedFileLine(path: string): string {
  return `${BUNDLE_HEADER_PREFIX}${path}\n`;
}

/**
 * Extracts one file, including its header, from a server's concatenated configuration files. Empty if there is no such
 * file.
 */
export function fileInBundle(text: string, path: string): string {
  return splitBundle(text).get(path) ?? "";
}

/** Splits a bundle into the section of each file, including its header, by path. */
function splitBundle(text: string): Map<string, string> {
  const [, ...sections] = `\n${text}`.split(`\n${BUNDLE_HEADER_PREFIX}`);
  const files = new Map(sections.map((each) => [/^\S*/.exec(each)![0], `${BUNDLE_HEADER_PREFIX}${each}\n`]));
  files.delete("end");
  return files;
}
