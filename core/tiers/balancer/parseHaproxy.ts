import type { ConfigLine } from "../../base/configLine.ts";

/** One directive of haproxy.cfg. Its `text` has the comment removed, and single spaces between words. */
export interface HaproxyDirective extends ConfigLine {
  /** The directive's keyword and arguments, with their quotes removed. */
  words: string[];
}

export interface HaproxySection {
  kind: string;
  name: string;
  directives: HaproxyDirective[];
  /** The `defaults` section that this one inherits from. */
  defaults?: HaproxySection;
}

export const PROXY_SECTION_KINDS = ["frontend", "backend", "listen"];

const SECTION_KINDS = [
  ...PROXY_SECTION_KINDS,
  ...["global", "defaults", "userlist", "peers", "resolvers", "mailers", "cache", "program", "ring"],
  ...["http-errors", "fcgi-app", "log-forward", "log-profile", "crt-store", "traces", "acme"],
];

/**
 * Matches one token of haproxy.cfg: a comment, or a word with escapes and quoted parts (configuration manual, "Quoting
 * and escaping").
 */
const CONFIG_TOKEN_PATTERN = /#.*|(?:\\.?|"(?:\\.|[^"\\])*"?|'[^']*'?|[^\s"'\\#])+/gs;

export function parseHaproxy(lines: readonly ConfigLine[]): HaproxySection[] {
  const sections: HaproxySection[] = [{ kind: "", name: "", directives: [] }];
  for (const line of lines) {
    const tokens = (line.text.trim().match(CONFIG_TOKEN_PATTERN) ?? []).filter((token) => !token.startsWith("#"));
    if (tokens.length === 0) continue;
    const words = tokens.map((token) => token.replace(/^(["'])(.*)\1$/, "$2"));
    const [kind = "", name = "", ...rest] = words;
    if (!SECTION_KINDS.includes(kind)) {
      sections.at(-1)!.directives.push({ ...line, text: tokens.join(" "), words });
      continue;
    }
    const parent = words.at(-2) === "from" ? words.at(-1) : undefined;
    const defaults = sections.findLast(
      (each) =>
        each.kind === "defaults" && (parent === undefined ? PROXY_SECTION_KINDS.includes(kind) : each.name === parent),
    );
    // HAProxy 1.5 and older accept `listen NAME ADDRESS:PORT`.
    const binds =
      parent === undefined && rest.length > 0 && PROXY_SECTION_KINDS.includes(kind) ? [["bind", ...rest]] : [];
    const directives = binds.map((bind) => ({ ...line, text: bind.join(" "), words: bind }));
    sections.push({ kind, name, directives, ...(defaults && { defaults }) });
  }
  return sections;
}

/** The inherited directives of a section, followed by its own. */
export function effectiveDirectives(section: HaproxySection): HaproxyDirective[] {
  return [...(section.defaults ? effectiveDirectives(section.defaults) : []), ...section.directives];
}

/** The first argument of the last directive that starts with `keyword`. */
export function findDirectiveValue(directives: readonly HaproxyDirective[], keyword: string): string | undefined {
  const found = directives.findLast(({ text }) => text.startsWith(`${keyword} `));
  return found?.words[keyword.split(" ").length];
}
