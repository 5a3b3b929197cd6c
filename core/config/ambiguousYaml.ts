import { isAlias, isMap, isScalar, isSeq, Scalar } from "yaml";
import type { Problem } from "./problems.ts";
import { findFieldDescription, mustRedactValueAtPath } from "./schema/introspect.ts";
import { stackFileSchema } from "./schema/stackFile.ts";
import { formatKeyPath, type KeyPathSegment } from "./schema/messages.ts";

/*
 * Pulumi (gopkg.in/yaml.v3) accepts the number and date formats of YAML 1.1 as well as 1.2. It parses 051 as 41, while
 * most other parsers, including that of `ha-cluster plan`, return 51.
 */

/** A value in the stack file that Pulumi and other YAML parsers interpret differently. */
export interface AmbiguousYamlValue {
  path: KeyPathSegment[];
  problem: Problem;
  /** The value as Pulumi parses it. */
  pulumiValue: unknown;
}

/**
 * The only stack file key that takes a date. Pulumi and other YAML parsers read the same day, so its value is never
 * reported as ambiguous.
 */
const QUORUM_RISK_DATE_KEY = "quorumRisk.on";

/**
 * Finds ambiguous values in a YAML node, recursively.
 *
 * @param path the node's key path, without the namespace
 */
export function* findAmbiguousValues(node: unknown, path: KeyPathSegment[]): Generator<AmbiguousYamlValue> {
  if (isAlias(node)) return;
  if (isMap(node)) {
    for (const { key, value } of node.items) {
      if (!isScalar<string | number | boolean | null>(key) || key.value === null) {
        yield reportNonStringKey(path);
        continue;
      }
      const inner = [...path, String(key.value)];
      yield* checkScalarAmbiguity(key, inner, true);
      yield* findAmbiguousValues(value, inner);
    }
  } else if (isSeq(node)) {
    for (const [index, item] of node.items.entries()) yield* findAmbiguousValues(item, [...path, index]);
  } else {
    // Pulumi converts every top-level scalar to a string.
    yield* checkScalarAmbiguity(node, path, path.length === 1);
  }
}

function reportNonStringKey(path: KeyPathSegment[]): AmbiguousYamlValue {
  const hint = "put a name and a colon before every value; look for a stray `~`, `null`, `?` or `[`";
  return {
    path,
    pulumiValue: undefined,
    problem: { path: formatKeyPath(path), cause: "has a key that is not a string", hint },
  };
}

function* checkScalarAmbiguity(
  node: unknown,
  path: KeyPathSegment[],
  expectsString: boolean,
): Generator<AmbiguousYamlValue> {
  if (!isScalar(node)) return;
  const keyPath = formatKeyPath(path);
  const { source, value, tag } = node;
  if (tag !== undefined && tag !== "tag:yaml.org,2002:str") {
    const cause = `has the tag ${tag.replace("tag:yaml.org,2002:", "!!")}, which YAML parsers interpret differently`;
    yield {
      path,
      pulumiValue: undefined,
      problem: { path: keyPath, cause, hint: "remove the tag, and put the value in quotes if it is a string" },
    };
    return;
  }
  if (source === undefined || node.type !== Scalar.PLAIN || tag !== undefined) return;
  const pulumiValue = parseScalarLikePulumi(source) ?? value;
  const isUnambiguous =
    pulumiValue === value && (!expectsString || typeof value !== "number" || String(value) === source);
  if (
    (isUnambiguous && value !== Infinity && value !== -Infinity) ||
    (keyPath === QUORUM_RISK_DATE_KEY && typeof pulumiValue === "string")
  )
    return;
  yield {
    path,
    pulumiValue,
    problem: { path: keyPath, ...describeAmbiguity(source, value, pulumiValue, isSecret(path)) },
  };
}

function describeAmbiguity(source: string, value: unknown, engine: unknown, secret: boolean): Omit<Problem, "path"> {
  if (secret) {
    return {
      cause: "is parsed differently by Pulumi and by other YAML parsers",
      hint: "put strings in quotes, and write numbers without leading zeros",
    };
  }
  const formatValue = (parsed: unknown): string =>
    typeof parsed === "string" ? `the string ${JSON.stringify(parsed)}` : `${parsed as number}`;
  if (engine === value)
    return {
      cause: `${source} is parsed as the number ${formatValue(value)}; expected a string`,
      hint: `put it in quotes: "${source}"`,
    };
  return {
    cause: `Pulumi parses ${source} as ${formatValue(engine)}, but other YAML parsers as ${formatValue(value)}`,
    hint: `${typeof engine === "number" ? `write ${engine} (the value that \`pulumi up\` has used so far) or the number that you intended; ` : ""}if it is a string, put it in quotes: "${source}"`,
  };
}

/**
 * Whether a value must not be printed. This includes the value of an unknown key in a map that holds secrets, because
 * the key may be a secret's misspelled name.
 */
function isSecret(path: KeyPathSegment[]): boolean {
  const field = findFieldDescription(stackFileSchema, path);
  return field ? (field.secret ?? field.hidden ?? false) : mustRedactValueAtPath(stackFileSchema, path);
}

const TIMESTAMP_PATTERN = /^(\d{4})-(\d\d?)-(\d\d?)([Tt ].*)?$/;

/** Parses an unquoted scalar as Pulumi does. Returns `undefined` unless Pulumi treats it as a number or a timestamp. */
function parseScalarLikePulumi(source: string): number | string | undefined {
  const [, year, month = "", day = "", time] = TIMESTAMP_PATTERN.exec(source) ?? [];
  if (year !== undefined)
    return `${year}-${month.padStart(2, "0")}-${day.padStart(2, "0")}${time ?? " 00:00:00 +0000 UTC"}`;
  if (!/^[-+.\d]/.test(source)) return undefined;
  const [, sign, digits = ""] = /^([-+]?)(.*)$/.exec(source.replaceAll("_", ""))!;
  const found = parseUnsignedNumber(digits);
  return found === undefined ? undefined : sign === "-" ? 0 - found : found;
}

function parseUnsignedNumber(digits: string): number | undefined {
  for (const [form, base] of [
    [/^0o?([0-7]+)$/i, 8],
    [/^0x([\da-f]+)$/i, 16],
    [/^0b([01]+)$/i, 2],
  ] as const) {
    const [, found] = form.exec(digits) ?? [];
    if (found !== undefined) return parseInt(found, base);
  }
  return /^(\.\d+|\d+(\.\d*)?)(e[-+]?\d+)?$/i.test(digits) ? Number(digits) : undefined;
}
