import type { ConfigFile } from "../base/file";

/** The prefix of each file's header line in a file bundle (several files joined into one text). */
export const BUNDLE_HEADER_PREFIX = "==> ";

/**
 * Joins files into one plain text, which push.sh reads on stdin and in which `pulumi preview --diff` shows exactly the
 * changed lines. The last line distinguishes a complete bundle from one truncated by a broken connection.
 */
export function bundleFiles(files: readonly ConfigFile[]): string {
  const sorted = [...files].sort((a, b) => (a.path < b.path ? -1 : 1));
  return [...sorted.map(renderBundleSection), `${BUNDLE_HEADER_PREFIX}end\n`].join("");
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
  return splitBundleSections(text)
    .map(([header, body]) => `${[header, names.get(body) ?? []].flat().join(" ")}\n${names.has(body) ? "" : body}`)
    .join("");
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
  return Object.fromEntries(
    splitBundleSections(text).flatMap(([header, body]) => {
      const [, name] = /^==> \S*\/(\S+) /.exec(header) ?? [];
      return name === undefined ? [] : [[name, body]];
    }),
  );
}

/**
 * Splits the output of {@link bundleFiles} into each file's header and content. The last entry is the `==> end` line.
 */
function splitBundleSections(text: string): [header: string, body: string][] {
  return text.split(/^(?===> )/m).map((section) => {
    const end = section.indexOf("\n");
    return [section.slice(0, end), section.slice(end + 1)];
  });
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
