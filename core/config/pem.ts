/** With typographic dashes, which some programs make of hyphens. */
const MARKER = /[-–—]+ ?(BEGIN|END) ([A-Z0-9 ]+?) ?[-–—]+/g;

/** A whole block of base64, wherever its lines begin and end. */
const BLOCK = /(-----BEGIN ([A-Z0-9 ]+)-----)([A-Za-z0-9+/=\s]*)(-----END \2-----)/g;

/**
 * PEM text with its lines where OpenSSL looks for them, and one line break at the end. `cat` glues files together whose last line
 * has none, `pulumi config set` takes the last one away, and YAML folds lines unless told otherwise.
 */
export function tidyPem(text: string): string {
  const apart = text
    .replaceAll(/\r\n?/g, "\n")
    .replaceAll(/^[^\S\n]+(?=-----BEGIN )/gm, "")
    .replaceAll(/(?<=\S)[^\S\n]*(?=-----BEGIN [A-Z0-9 ]+-----)/g, "\n")
    .replaceAll(/(-----END [A-Z0-9 ]+-----)[^\S\n]*(?=\S)/g, "$1\n");
  const tidied = apart.replaceAll(BLOCK, (_, begin: string, __, body: string, end: string) =>
    [begin, ...body.split(/\s+/).flatMap(wrapped), end].join("\n"),
  );
  return `${tidied.trim()}\n`;
}

/** OpenSSL 1.0 reads no line of more than 254 characters. */
function wrapped(line: string): string[] {
  return line.length <= 76 ? [line].filter(Boolean) : line.match(/.{1,64}/g)!;
}

/** One block of a PEM text, or what is wrong with it. */
export type Block = { label: string; pem: string; fault?: undefined } | { fault: string };

/** All blocks up to the first that is not whole: OpenSSL would take two for one, or leave some out, without a word. */
export function blocksOf(text: string): Block[] {
  const blocks: Block[] = [];
  let open: { label: string; from: number } | undefined;
  for (const { 0: line, 1: kind = "", 2: label = "", index } of text.matchAll(MARKER)) {
    const right = `-----${kind} ${label}-----`;
    if (line !== right) {
      if (!label.endsWith("CERTIFICATE")) continue;
      return [...blocks, { fault: `has ${line} in the place of ${right}` }];
    }
    if (kind === "BEGIN") {
      if (open) break;
      open = { label, from: index };
    } else if (open?.label !== label) {
      return [
        ...blocks,
        { fault: open ? `begins as ${open.label} and ends as ${label}` : `lacks its line -----BEGIN ${label}-----` },
      ];
    } else {
      blocks.push({ label, pem: text.slice(open.from, index + line.length) });
      open = undefined;
    }
  }
  return open ? [...blocks, { fault: `lacks its line -----END ${open.label}-----` }] : blocks;
}
