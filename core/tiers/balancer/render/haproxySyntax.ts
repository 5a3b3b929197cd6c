import { isSectionHeader } from "../schema/haproxy.ts";

/** The Host header without its port, and without the trailing dot of a fully qualified name. */
export const HOST_HEADER_EXPRESSION = "hdr(host),field(1,:),regsub([.]$,)";

/** Renders the lines of a haproxy.cfg section, and skips the entries that are false or undefined. */
export function renderLines(...lines: (string | false | undefined)[]): string {
  return lines.map((line) => (line ? `    ${line}\n` : "")).join("");
}

/** Quotes text as one word of haproxy.cfg, in which no environment variable is expanded. */
export function quoteWord(text: string): string {
  const escape = (character: string) => Buffer.from(character).toString("hex").replace(/../g, "\\x$&");
  return `"${text.replace(/["\\$\p{Cc}]/gu, escape)}"`;
}

/** Quotes literal text for an argument in which haproxy expands `%`, such as a header value. */
export function quoteLogFormat(text: string): string {
  return quoteWord(text.replaceAll("%", "%%"));
}

/** Ends every raw line from the stack file, so that readers can tell it from a generated line. */
export const EXTRA_LINE_COMMENT = " # extraLines";

/**
 * For each kind of raw line, the generated lines that it must precede. haproxy warns unless rules are written in the
 * order in which it evaluates them, and `default-server` applies only to later servers.
 */
const EXTRA_LINE_POSITIONS: [kind: RegExp, before: RegExp][] = [
  [/^(acl|tcp-request connection)\s/, /^ +(tcp-request|http-request|use_backend|use-server|server) /],
  [/^tcp-request session\s/, /^ +(tcp-request content|http-request|use_backend|use-server|server) /],
  [/^(tcp-request|monitor)\s/, /^ +(tcp-request content accept|http-request|use_backend|use-server|server) /],
  [/^(?!server|default_backend)/, /^ +(use_backend|use-server|server) /],
];

/** Inserts raw lines into one rendered section. Lines of the same kind keep their order. */
export function withExtraLines(section: string, extraLines: readonly string[] = []): string {
  const lines = section.split(/(?<=\n)/);
  const positioned = extraLines.map((line) => {
    const before = EXTRA_LINE_POSITIONS.find(([kind]) => kind.test(line.trim()))?.[1];
    return { line, position: lines.findIndex((each) => before?.test(each)) };
  });
  const renderAt = (index: number) =>
    renderExtraLines(positioned.filter(({ position }) => position === index).map(({ line }) => line));
  return lines.map((line, index) => renderAt(index) + line).join("") + renderAt(-1);
}

export function renderExtraLines(lines: readonly string[]): string {
  return lines.map((line) => `${isSectionHeader(line) ? "" : "    "}${line.trim()}${EXTRA_LINE_COMMENT}\n`).join("");
}
