import type { ConfigFile } from "../base/file";

/** Starts the line before each file of a bundle. */
export const HEADER = "==> ";

/**
 * Files as one plain text that core/scripts/push/push.sh reads on stdin, and of which `pulumi preview --diff` shows the very lines that
 * change. The last line tells a whole bundle from one that a broken connection cut.
 */
export function bundle(files: readonly ConfigFile[]): string {
  const sorted = [...files].sort((a, b) => (a.path < b.path ? -1 : 1));
  return [...sorted.map(section), `${HEADER}end\n`].join("");
}

/**
 * The same bundle without the texts that come with the scripts, which the state and a preview have once and not for each machine: their
 * files' headers end with the name of the script's neighbour that has it.
 *
 * @param texts by those names
 */
export function abridged(text: string, texts: Readonly<Record<string, string>>): string {
  const names = new Map(Object.entries(texts).map(([name, each]) => [each, name]));
  return sections(text)
    .map(([header, body]) => `${[header, names.get(body) ?? []].flat().join(" ")}\n${names.has(body) ? "" : body}`)
    .join("");
}

/** The reverse. A text that is not among these stays a name. */
export function unabridged(text: string, texts: Readonly<Record<string, string>>): string {
  return text.replaceAll(/^(==> \S+ \S+ \S+) (\S+)\n/gm, (line, header: string, name: string) =>
    texts[name] === undefined ? line : `${header}\n${texts[name]}`,
  );
}

/** Of sh, or of Perl for what needs a socket or a system call: perl-base is part of every Debian and Ubuntu. Of python3 where a tier needs a library. */
export function isScript(name: string): boolean {
  return /\.(sh|pl|py)$/.test(name);
}

/** What {@link abridged} takes, of a bundle that the scripts themselves are: all of them by name that are no script. */
export function besideScripts(scripts: string): Record<string, string> {
  return Object.fromEntries(Object.entries(textsByName(scripts)).filter(([name]) => !isScript(name)));
}

/** Of a bundle whose files are all in one directory. */
export function textsByName(text: string): Record<string, string> {
  return Object.fromEntries(
    sections(text).flatMap(([header, body]) => {
      const [, name] = /^==> \S*\/(\S+) /.exec(header) ?? [];
      return name === undefined ? [] : [[name, body]];
    }),
  );
}

/** Header and text of each file, and of the end. */
function sections(text: string): [header: string, body: string][] {
  return text.split(/^(?===> )/m).map((section) => {
    const end = section.indexOf("\n");
    return [section.slice(0, end), section.slice(end + 1)];
  });
}

function section(file: ConfigFile): string {
  const text = file.text.endsWith("\n") ? file.text : `${file.text}\n`;
  if (text.includes("\r"))
    throw new Error(`${file.path} has line breaks of another system, which its readers take for a part of the line`);
  if (text.split("\n").some((line) => line.startsWith(HEADER))) {
    throw new Error(`${file.path} has a line that starts with "${HEADER}", which separates the files of a bundle`);
  }
  return `${HEADER}${file.path} ${file.mode} root:${file.group ?? "root"}\n${text}`;
}
