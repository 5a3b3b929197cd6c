import { closeSync, openSync, readSync } from "node:fs";
import { type Document, isMap, isScalar, LineCounter, parseDocument, type ErrorCode, visit } from "yaml";
import { Encrypted } from "../base/encrypted";
import { NAMESPACE, structured } from "./engineValues";
import { checkDocumentLimits, checkTextLimits, LIMITS, TOO_LARGE } from "./limits";
import type { Problem } from "./problems";
import { type TwoReadings, twoReadings } from "./ambiguousYaml";
import { checkWhitespace } from "./whitespace";

/** YAML's usual mistakes in words. The library's own messages may quote the file, and with it a secret. */
const MISTAKES: Partial<Record<ErrorCode, [cause: string, mend: string]>> = {
  BAD_INDENT: [
    "is indented in a way that fits nothing above it",
    "indent the keys of one map by the same number of spaces; close quotes and brackets of the lines above",
  ],
  TAB_AS_INDENT: ["is indented with a tab", "indent with spaces"],
  DUPLICATE_KEY: ["has a key that its map has already", "keep one of the two, or give one of them another name"],
  MISSING_CHAR: [
    "lacks a character that closes or separates something",
    "look for a missing quote, bracket, comma or colon, here or above",
  ],
  BAD_SCALAR_START: ["has a value that begins with a special character", "put the value in quotes"],
  BLOCK_AS_IMPLICIT_KEY: ["has a second colon", "put a value with a colon and a space in quotes"],
  MULTILINE_IMPLICIT_KEY: [
    "has a key that goes on over several lines",
    "look for a missing colon or quote, here or above",
  ],
  MULTIPLE_DOCS: ["begins a second document", "remove the line `---`; a stack file is one document"],
};

/** What a stack file says, as far as it could be read. */
export interface Read {
  /** The keys `ha-cluster:*`, without the namespace. */
  raw: Record<string, unknown>;
  /** `openstack:cloud`. */
  cloud?: string;
  /** Values that the engine reads otherwise than this does; each is a problem, too. */
  readings: TwoReadings[];
  problems: Problem[];
  /** Set if the file was not read because it exceeds one of the {@link LIMITS}. */
  exceedsLimit?: true;
}

/**
 * Reads the configuration out of a `Pulumi.<stack>.yaml`, without an engine, as `validate` takes it. What is `{secure: …}`
 * becomes {@link Encrypted}.
 */
export function readStackFile(path: string): Read {
  let content: Buffer;
  try {
    content = readAtMost(path, LIMITS.bytes + 1);
  } catch (error) {
    return fileProblem(
      `can't be read: ${(error as NodeJS.ErrnoException).code ?? "unknown error"}`,
      "give the path of a stack file, for example Pulumi.dev.yaml",
    );
  }
  return content.length > LIMITS.bytes ? overLimit(TOO_LARGE) : parseStackFile(content.toString());
}

/** Reads the beginning of a file. A pipe has no size that could be checked first. */
function readAtMost(path: string, bytes: number): Buffer {
  const buffer = Buffer.alloc(bytes);
  const descriptor = openSync(path, "r");
  try {
    let length = 0;
    for (;;) {
      const count = readSync(descriptor, buffer, length, bytes - length, null);
      length += count;
      if (count === 0 || length === bytes) return buffer.subarray(0, length);
    }
  } finally {
    closeSync(descriptor);
  }
}

export function parseStackFile(text: string): Read {
  const textExcess = checkTextLimits(text);
  if (textExcess) return overLimit(textExcess);
  const whitespace = checkWhitespace(text);
  if (whitespace) return { ...NOTHING, problems: [whitespace] };
  const lineCounter = new LineCounter();
  const breaks = /[\u0085\u2028\u2029]/.exec(text);
  if (breaks) return { ...NOTHING, problems: [lineBreak(text.slice(0, breaks.index))] };
  // Pulumi's own YAML library resolves merge keys.
  const document = parseDocument(text, { lineCounter, prettyErrors: false, merge: true, uniqueKeys: false });
  const documentExcess = checkDocumentLimits(document, text);
  if (documentExcess) return overLimit(documentExcess);
  const errors = [...document.errors, ...findDuplicateKeys(document)];
  if (errors.length > 0) return { ...NOTHING, problems: syntaxProblems(errors, lineCounter) };
  let config: unknown;
  try {
    config = withSentinels((document.toJS({ maxAliasCount: -1 }) as { config?: unknown } | null)?.config ?? {}, []);
  } catch {
    return fileProblem(
      "has an alias (*name) that refers to no anchor, or to a value that contains the alias",
      "write the values out instead of using aliases",
    );
  }
  if (typeof config !== "object" || config === null || Array.isArray(config) || config instanceof Encrypted) {
    return fileProblem(
      "has no map under `config:`",
      "write `config:` and the keys `ha-cluster:…`, indented, on the lines below",
    );
  }
  const ours = Object.entries(config).filter(([key]) => key.startsWith(NAMESPACE));
  const cloud: unknown = (config as Record<string, unknown>)["openstack:cloud"];
  const readings = readingsIn(document);
  return {
    raw: Object.fromEntries(ours.map(([key, value]) => [key.slice(NAMESPACE.length), likeEngine(value)])),
    ...(typeof cloud === "string" && { cloud }),
    readings,
    problems: readings.map(({ problem }) => problem),
  };
}

const NOTHING = { raw: {}, readings: [] };

function overLimit(problem: Problem): Read {
  return { ...NOTHING, problems: [problem], exceedsLimit: true };
}

/** Replaces the library's check, which compares each key of a map with every other key. */
function findDuplicateKeys(document: Document): SyntaxFault[] {
  const duplicates: SyntaxFault[] = [];
  visit(document, {
    Map(_, { items }) {
      const seen = new Set<unknown>();
      for (const { key } of items) {
        if (!isScalar(key)) continue;
        if (seen.has(key.value)) duplicates.push({ code: "DUPLICATE_KEY", pos: [key.range![0], key.range![1]] });
        seen.add(key.value);
      }
    },
  });
  return duplicates;
}

function readingsIn(document: Document): TwoReadings[] {
  const config = document.get("config");
  if (!isMap(config)) return [];
  return config.items.flatMap(({ key, value }) => {
    const name = isScalar(key) ? String(key.value) : "";
    return name.startsWith(NAMESPACE) ? [...twoReadings(value, [name.slice(NAMESPACE.length)])] : [];
  });
}

/** Of YAML 1.1, which reads on after it. */
function lineBreak(before: string): Problem {
  return {
    path: `(line ${before.split("\n").length})`,
    cause: "has an invisible character that ends a line for Pulumi, and does not for other programs",
    mend: "write the line again: such characters come with text that was copied from a document",
  };
}

function fileProblem(cause: string, mend: string): Read {
  return { ...NOTHING, problems: [{ path: "(stack file)", cause, mend }] };
}

type SyntaxFault = { code: ErrorCode; pos: [number, number] };

/** One problem per line: what else the parser says of it follows from the first, or from a tab. */
function syntaxProblems(errors: SyntaxFault[], lines: LineCounter): Problem[] {
  const byLine = new Map<number, SyntaxFault>();
  for (const error of errors) {
    const { line } = lines.linePos(error.pos[0]);
    if (!byLine.has(line) || error.code === "TAB_AS_INDENT") byLine.set(line, error);
  }
  return [...byLine].map(([line, error]) => syntaxProblem(line, error));
}

function syntaxProblem(line: number, error: SyntaxFault): Problem {
  const [cause, mend] = MISTAKES[error.code] ?? [
    "is not YAML",
    "look for a missing quote, bracket or colon, here or above",
  ];
  return { path: `(line ${line})`, cause: `${cause} (${error.code})`, mend };
}

/** Puts {@link Encrypted} where the file has `{secure: …}`. */
function withSentinels(value: unknown, around: unknown[]): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (around.includes(value)) throw new ReferenceError("a YAML alias that contains itself");
  const inside = [...around, value];
  if (Array.isArray(value)) return value.map((item) => withSentinels(item, inside));
  const entries = Object.entries(value);
  if (entries.length === 1 && entries[0]![0] === "secure" && typeof entries[0]![1] === "string") return new Encrypted();
  return Object.fromEntries(entries.map(([key, item]) => [key, withSentinels(item, inside)]));
}

/** The engine keeps a value right under a key as text, even if it looks like a number (seen with 3.259.0). */
function likeEngine(value: unknown): unknown {
  if (value === null) return "";
  return typeof value === "object" ? value : structured(`${value as string | number | boolean}`);
}
