import { isAlias, isMap, isScalar, isSeq, Scalar } from "yaml";
import type { Problem } from "./problems";
import { fieldAt, isHidden } from "./schema/introspect";
import { stackFile } from "./schema/stackFile";
import { pathText, type PathPart } from "./schema/messages";

/*
 * Pulumi's engine reads numbers and dates of YAML 1.1 beside those of 1.2 (gopkg.in/yaml.v3): 051 is 41 to it, and 51 to most
 * other programs, `npm run plan` among them.
 */

/** A value of the stack file of which two programs make two things. */
export interface TwoReadings {
  path: PathPart[];
  problem: Problem;
  /** What the engine makes of it. */
  engine: unknown;
}

/** The one place for a date: both readings are the same day there. */
const DATE = "quorumRisk.on";

/** @param node what the file has under the key `path`, which is without the namespace */
export function* twoReadings(node: unknown, path: PathPart[]): Generator<TwoReadings> {
  if (isAlias(node)) return;
  if (isMap(node)) {
    for (const { key, value } of node.items) {
      if (!isScalar<string | number | boolean | null>(key) || key.value === null) {
        yield keyWithoutText(path);
        continue;
      }
      const inner = [...path, String(key.value)];
      yield* readingsOf(key, inner, true);
      yield* twoReadings(value, inner);
    }
  } else if (isSeq(node)) {
    for (const [index, item] of node.items.entries()) yield* twoReadings(item, [...path, index]);
  } else {
    // Right under a key, the engine makes a text of whatever it is.
    yield* readingsOf(node, path, path.length === 1);
  }
}

function keyWithoutText(path: PathPart[]): TwoReadings {
  const mend = "write a name and a colon before every value; look for a stray `~`, `null`, `?` or `[`";
  return { path, engine: undefined, problem: { path: pathText(path), cause: "has a key that is no text", mend } };
}

function* readingsOf(node: unknown, path: PathPart[], isText: boolean): Generator<TwoReadings> {
  if (!isScalar(node)) return;
  const at = pathText(path);
  const { source, value, tag } = node;
  if (tag !== undefined && tag !== "tag:yaml.org,2002:str") {
    const cause = `has the tag ${tag.replace("tag:yaml.org,2002:", "!!")}, which not every program reads in the same way`;
    yield {
      path,
      engine: undefined,
      problem: { path: at, cause, mend: "write the value without it, a text in quotes" },
    };
    return;
  }
  if (source === undefined || node.type !== Scalar.PLAIN || tag !== undefined) return;
  const engine = asEngine(source) ?? value;
  const same = engine === value && (!isText || typeof value !== "number" || String(value) === source);
  if ((same && value !== Infinity && value !== -Infinity) || (at === DATE && typeof engine === "string")) return;
  yield { path, engine, problem: { path: at, ...words(source, value, engine, isSecret(path)) } };
}

function words(source: string, value: unknown, engine: unknown, secret: boolean): Omit<Problem, "path"> {
  if (secret) {
    return {
      cause: "is one thing to Pulumi, and another to other programs that read YAML",
      mend: "put a text in quotes, and write a number without zeros in front",
    };
  }
  const shown = (read: unknown): string =>
    typeof read === "string" ? `the text ${JSON.stringify(read)}` : `${read as number}`;
  if (engine === value)
    return { cause: `${source} is the number ${shown(value)}, and a text belongs here`, mend: `write "${source}"` };
  return {
    cause: `${source} is ${shown(engine)} to Pulumi, and ${shown(value)} to other programs that read YAML`,
    mend: `write ${typeof engine === "number" ? `${engine}, which \`pulumi up\` has made of it so far, or what you mean instead; ` : ""}a text in quotes: "${source}"`,
  };
}

/** Whoever mistypes a secret's key has a secret at a key that nobody knows. */
function isSecret(path: PathPart[]): boolean {
  const field = fieldAt(stackFile, path);
  return field ? (field.secret ?? field.hidden ?? false) : isHidden(stackFile, path);
}

const MOMENT = /^(\d{4})-(\d\d?)-(\d\d?)([Tt ].*)?$/;

/** What the engine makes of a plain scalar, where it is a number or a moment to it. */
function asEngine(source: string): number | string | undefined {
  const [, year, month = "", day = "", time] = MOMENT.exec(source) ?? [];
  if (year !== undefined)
    return `${year}-${month.padStart(2, "0")}-${day.padStart(2, "0")}${time ?? " 00:00:00 +0000 UTC"}`;
  if (!/^[-+.\d]/.test(source)) return undefined;
  const [, sign, digits = ""] = /^([-+]?)(.*)$/.exec(source.replaceAll("_", ""))!;
  const found = magnitude(digits);
  return found === undefined ? undefined : sign === "-" ? 0 - found : found;
}

function magnitude(digits: string): number | undefined {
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
