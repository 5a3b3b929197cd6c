import { closeSync, existsSync, openSync, readSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Document, isMap, isScalar, LineCounter, parseDocument, type ErrorCode, visit } from "yaml";
import { EncryptedSecret } from "../base/encrypted.ts";
import { PULUMI_CONFIG_PREFIX, selectOwnKeys } from "./engineValues.ts";
import { checkDocumentLimits, checkTextLimits, STACK_FILE_LIMITS, FILE_TOO_LARGE_PROBLEM } from "./limits.ts";
import { omitInapplicableDefaults } from "./omitInapplicableDefaults.ts";
import type { Problem } from "./problems.ts";
import { type AmbiguousYamlValue, findAmbiguousValues } from "./ambiguousYaml.ts";
import {
  addNamespace,
  applyProjectDefaults,
  checkProjectDefaults,
  NO_PROJECT_FILE,
  type ProjectFile,
} from "./projectDefaults.ts";
import { checkWhitespace } from "./whitespace.ts";

/**
 * Our own messages for common YAML syntax errors. The library's messages can quote the file, and so reveal a secret.
 */
const YAML_ERROR_MESSAGES: Partial<Record<ErrorCode, [cause: string, hint: string]>> = {
  BAD_INDENT: [
    "has indentation that does not match the lines above",
    "indent all keys of a map by the same number of spaces, and check the lines above for unclosed quotes and brackets",
  ],
  TAB_AS_INDENT: ["is indented with a tab", "indent with spaces"],
  DUPLICATE_KEY: ["has a duplicate key", "remove or rename one of the two keys"],
  MISSING_CHAR: [
    "is missing a closing or separating character",
    "look for a missing quote, bracket, comma or colon on this line or above",
  ],
  BAD_SCALAR_START: ["has a value that begins with a special character", "put the value in quotes"],
  BLOCK_AS_IMPLICIT_KEY: ["has a second colon", "quote any value that contains a colon followed by a space"],
  MULTILINE_IMPLICIT_KEY: [
    "has a key that spans several lines",
    "look for a missing colon or quote on this line or above",
  ],
  MULTIPLE_DOCS: ["starts a second YAML document", "remove the `---` line; a stack file must be a single document"],
};

/** The contents of a stack file, and any problems found while parsing it. */
export interface ParsedStackFile {
  /** The keys `ha-cluster:*`, without the namespace. */
  raw: Record<string, unknown>;
  /** The value of `openstack:cloud`. */
  cloud?: string;
  /** The value of `openstack:region`. */
  region?: string;
  /** Present if the secrets are encrypted with a passphrase. */
  encryptionSalt?: string;
  /** Values that Pulumi parses differently from this parser. Each is also listed in `problems`. */
  ambiguousValues: AmbiguousYamlValue[];
  problems: Problem[];
  /** Set if the file was not read because it exceeds one of the {@link STACK_FILE_LIMITS}. */
  exceedsLimit?: true;
}

/** A stack file or Pulumi.yaml, whose syntax has been checked. */
interface ConfigDocument {
  document: Document;
  config: Record<string, unknown>;
}

/**
 * Reads `Pulumi.<stack>.yaml` with the project's defaults, without running Pulumi, in the form that `validate` expects.
 * Each `{secure: …}` value becomes an {@link EncryptedSecret} placeholder.
 */
export function readStackFile(path: string, project = readProjectFile(dirname(path))): ParsedStackFile {
  return resolveStackConfig(readConfigDocument(path), project);
}

export function parseStackFile(text: string): ParsedStackFile {
  return resolveStackConfig(parseConfigDocument(text), NO_PROJECT_FILE);
}

/** Reads the Pulumi.yaml in a folder, if it has one. */
export function readProjectFile(folder: string): ProjectFile {
  const path = join(folder, "Pulumi.yaml");
  if (!existsSync(path)) return NO_PROJECT_FILE;
  const addFileName = (problem: Problem): Problem => ({
    ...problem,
    path: `(Pulumi.yaml, ${problem.path.replace(/^\((.*)\)$/, "$1")})`,
  });
  const parsed = readConfigDocument(path);
  if ("problems" in parsed) return { ...NO_PROJECT_FILE, problems: parsed.problems.map(addFileName) };
  const { document, config } = parsed;
  const { name = NO_PROJECT_FILE.name, stackConfigDir = "" } = pickStrings({
    name: document.get("name"),
    stackConfigDir: document.get("stackConfigDir"),
  });
  const ambiguities = findAmbiguousConfigValues(document, name, true).map(({ problem }) => problem);
  return {
    name,
    stackConfigDir,
    config,
    problems: [...checkProjectDefaults(config, name), ...ambiguities].map(addFileName),
  };
}

function resolveStackConfig(parsed: ConfigDocument | ParsedStackFile, project: ProjectFile): ParsedStackFile {
  if ("problems" in parsed) return parsed;
  const config = applyProjectDefaults(parsed.config, project);
  const ambiguousValues = findAmbiguousConfigValues(parsed.document, project.name);
  return {
    raw: omitInapplicableDefaults(selectOwnKeys(config), project),
    ...pickStrings({
      cloud: config["openstack:cloud"],
      region: config["openstack:region"],
      encryptionSalt: parsed.document.get("encryptionsalt"),
    }),
    ambiguousValues,
    problems: [...project.problems, ...ambiguousValues.map(({ problem }) => problem)],
  };
}

function pickStrings<Key extends string>(values: Record<Key, unknown>): Partial<Record<Key, string>> {
  const entries = Object.entries(values).filter(([, value]) => typeof value === "string");
  return Object.fromEntries(entries) as Partial<Record<Key, string>>;
}

/** Returns the document, or an empty stack file with the problems that make it unreadable. */
function readConfigDocument(path: string): ConfigDocument | ParsedStackFile {
  let content: Buffer;
  try {
    content = readAtMost(path, STACK_FILE_LIMITS.bytes + 1);
  } catch (error) {
    return invalidFileResult(
      `cannot be read: ${(error as NodeJS.ErrnoException).code ?? "unknown error"}`,
      "pass the path of a stack file, for example Pulumi.dev.yaml",
    );
  }
  return content.length > STACK_FILE_LIMITS.bytes
    ? limitExceededResult(FILE_TOO_LARGE_PROBLEM)
    : parseConfigDocument(content.toString());
}

/** Reads at most `bytes` bytes of a file. The file may be a pipe, whose size cannot be checked in advance. */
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

function parseConfigDocument(text: string): ConfigDocument | ParsedStackFile {
  const textExcess = checkTextLimits(text);
  if (textExcess) return limitExceededResult(textExcess);
  const whitespace = checkWhitespace(text);
  if (whitespace) return { ...EMPTY_STACK_FILE, problems: [whitespace] };
  const lineCounter = new LineCounter();
  const lineBreakMatch = /[\u0085\u2028\u2029]/.exec(text);
  if (lineBreakMatch)
    return { ...EMPTY_STACK_FILE, problems: [reportUnicodeLineBreak(text.slice(0, lineBreakMatch.index))] };
  // Resolve YAML merge keys (`<<`), as Pulumi's own YAML library does.
  const document = parseDocument(text, { lineCounter, prettyErrors: false, merge: true, uniqueKeys: false });
  const documentExcess = checkDocumentLimits(document, text);
  if (documentExcess) return limitExceededResult(documentExcess);
  const errors = [...document.errors, ...findDuplicateKeys(document)];
  if (errors.length > 0) return { ...EMPTY_STACK_FILE, problems: syntaxProblems(errors, lineCounter) };
  let config: unknown;
  try {
    config = replaceSecureValues(
      (document.toJS({ maxAliasCount: -1 }) as { config?: unknown } | null)?.config ?? {},
      [],
    );
  } catch {
    return invalidFileResult(
      "has an alias (*name) that refers to no anchor, or to a value that contains the alias",
      "write the values out instead of using aliases",
    );
  }
  if (typeof config !== "object" || config === null || Array.isArray(config) || config instanceof EncryptedSecret) {
    return invalidFileResult(
      "has no map under `config:`",
      "add `config:`, followed by the indented `ha-cluster:…` keys",
    );
  }
  return { document, config: config as Record<string, unknown> };
}

const EMPTY_STACK_FILE = { raw: {}, ambiguousValues: [] };

function limitExceededResult(problem: Problem): ParsedStackFile {
  return { ...EMPTY_STACK_FILE, problems: [problem], exceedsLimit: true };
}

/** Finds duplicate keys in YAML maps. The yaml library's own check takes quadratic time. */
function findDuplicateKeys(document: Document): YamlSyntaxError[] {
  const duplicates: YamlSyntaxError[] = [];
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

function findAmbiguousConfigValues(
  document: Document,
  projectName: string,
  isProjectFile = false,
): AmbiguousYamlValue[] {
  const config = document.get("config");
  if (!isMap(config)) return [];
  return config.items.flatMap(({ key, value }) => {
    const name = isScalar(key) ? addNamespace(String(key.value), projectName) : "";
    const node = isProjectFile && isMap(value) ? (value.get("default", true) ?? value.get("value", true)) : value;
    return name.startsWith(PULUMI_CONFIG_PREFIX)
      ? [...findAmbiguousValues(node, name.slice(PULUMI_CONFIG_PREFIX.length).split("."))]
      : [];
  });
}

/** Reports a character that is a line break only in YAML 1.1 (U+0085, U+2028 or U+2029). */
function reportUnicodeLineBreak(before: string): Problem {
  return {
    path: `(line ${before.split("\n").length})`,
    cause: "contains an invisible character that Pulumi treats as a line break, but other YAML parsers do not",
    hint: "retype the line; such characters usually come from text copied from a document",
  };
}

function invalidFileResult(cause: string, hint: string): ParsedStackFile {
  return { ...EMPTY_STACK_FILE, problems: [{ path: "(stack file)", cause, hint }] };
}

type YamlSyntaxError = { code: ErrorCode; pos: [number, number] };

/**
 * Reports one syntax error per line: the tab indentation error if there is one, otherwise the line's first error. The
 * others are follow-up errors.
 */
function syntaxProblems(errors: YamlSyntaxError[], lines: LineCounter): Problem[] {
  const byLine = new Map<number, YamlSyntaxError>();
  for (const error of errors) {
    const { line } = lines.linePos(error.pos[0]);
    if (!byLine.has(line) || error.code === "TAB_AS_INDENT") byLine.set(line, error);
  }
  return [...byLine].map(([line, error]) => syntaxProblem(line, error));
}

function syntaxProblem(line: number, error: YamlSyntaxError): Problem {
  const [cause, hint] = YAML_ERROR_MESSAGES[error.code] ?? [
    "is not valid YAML",
    "look for a missing quote, bracket or colon on this line or above",
  ];
  return { path: `(line ${line})`, cause: `${cause} (${error.code})`, hint };
}

/** Replaces each `{secure: …}` with an {@link EncryptedSecret} placeholder. */
function replaceSecureValues(value: unknown, ancestors: unknown[]): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (ancestors.includes(value)) throw new ReferenceError("a YAML alias that contains itself");
  const ancestorsOfChildren = [...ancestors, value];
  if (Array.isArray(value)) return value.map((item) => replaceSecureValues(item, ancestorsOfChildren));
  const entries = Object.entries(value);
  if (entries.length === 1 && entries[0]![0] === "secure" && typeof entries[0]![1] === "string")
    return new EncryptedSecret();
  return Object.fromEntries(entries.map(([key, item]) => [key, replaceSecureValues(item, ancestorsOfChildren)]));
}
