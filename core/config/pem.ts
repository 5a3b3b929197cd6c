/** Matches a BEGIN or END line, even if an editor has replaced its hyphens with typographic dashes. */
const PEM_MARKER_PATTERN = /[-–—]+ ?(BEGIN|END) ([A-Z0-9 ]+?) ?[-–—]+/g;

/** Matches a complete PEM block, regardless of its line breaks. */
const PEM_BLOCK_PATTERN = /(-----BEGIN ([A-Z0-9 ]+)-----)([A-Za-z0-9+/=\s]*)(-----END \2-----)/g;

/**
 * Normalizes the line breaks of PEM text for OpenSSL, and ends it with one newline. This repairs three common faults:
 * `cat` joins files that have no final newline, `pulumi config set` strips the final newline, and YAML folds lines by
 * default.
 */
export function normalizePem(text: string): string {
  const separated = text
    .replaceAll(/\r\n?/g, "\n")
    .replaceAll(/^[^\S\n]+(?=-----BEGIN )/gm, "")
    .replaceAll(/(?<=\S)[^\S\n]*(?=-----BEGIN [A-Z0-9 ]+-----)/g, "\n")
    .replaceAll(/(-----END [A-Z0-9 ]+-----)[^\S\n]*(?=\S)/g, "$1\n");
  const normalized = separated.replaceAll(PEM_BLOCK_PATTERN, (_, begin: string, __, body: string, end: string) =>
    [begin, ...body.split(/\s+/).flatMap(wrapBase64Line), end].join("\n"),
  );
  return `${normalized.trim()}\n`;
}

/** Wraps a long base64 line, because OpenSSL 1.0 cannot read lines of more than 254 characters. */
function wrapBase64Line(line: string): string[] {
  return line.length <= 76 ? [line].filter(Boolean) : line.match(/.{1,64}/g)!;
}

/** A PEM block, or a description of why it is malformed. */
export type PemBlock = { label: string; pem: string; fault?: undefined } | { fault: string };

/**
 * Splits PEM text into blocks, stopping at the first malformed one. OpenSSL would silently merge or skip such blocks.
 */
export function splitPemBlocks(text: string): PemBlock[] {
  const blocks: PemBlock[] = [];
  let open: { label: string; from: number } | undefined;
  for (const { 0: line, 1: kind = "", 2: label = "", index } of text.matchAll(PEM_MARKER_PATTERN)) {
    const expected = `-----${kind} ${label}-----`;
    if (line !== expected) {
      if (!label.endsWith("CERTIFICATE")) continue;
      return [...blocks, { fault: `has ${line} instead of ${expected}` }];
    }
    if (kind === "BEGIN") {
      if (open) break;
      open = { label, from: index };
    } else if (open?.label !== label) {
      return [
        ...blocks,
        {
          fault: open ? `begins as ${open.label} and ends as ${label}` : `is missing the line -----BEGIN ${label}-----`,
        },
      ];
    } else {
      blocks.push({ label, pem: text.slice(open.from, index + line.length) });
      open = undefined;
    }
  }
  return open ? [...blocks, { fault: `is missing the line -----END ${open.label}-----` }] : blocks;
}
