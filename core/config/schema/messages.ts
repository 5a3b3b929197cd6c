import { distance } from "fastest-levenshtein";
import { EncryptedSecret } from "../../base/encrypted.ts";

export type KeyPathSegment = string | number;

/** Formats a key path in the syntax of `pulumi config set --path`: `external.vipRanges[1]`, `vips["a.b"].ipv4`. */
export function formatKeyPath(parts: readonly KeyPathSegment[]): string {
  return parts.reduce<string>((text, part) => {
    if (typeof part === "number") return `${text}[${part}]`;
    if (!/^[A-Za-z0-9_-]+$/.test(part)) return `${text}[${quote(part)}]`;
    return text === "" ? part : `${text}.${part}`;
  }, "");
}

const MAX_QUOTE_LENGTH = 60;

/** Formats a value for a message: quoted, on one line, and truncated if long. */
export function quote(text: string): string {
  const shown = text.length > MAX_QUOTE_LENGTH ? `${text.slice(0, MAX_QUOTE_LENGTH)}…` : text;
  return JSON.stringify(shown);
}

/** Describes the type of a value for a message, and includes a scalar value if `show` is true. */
export function describeValue(value: unknown, show: boolean): string {
  if (value instanceof EncryptedSecret) return "an encrypted value";
  if (Array.isArray(value)) return "a list";
  switch (typeof value) {
    case "string":
      return show ? `the string ${quote(value)}` : "a string";
    case "number":
      return show ? `the number ${value}` : "a number";
    case "boolean":
      return show ? `the boolean ${value}` : "a boolean";
    default:
      return "a map";
  }
}

/** Returns the candidate most similar to a misspelled name, or `undefined` if none is close. */
export function findClosestMatch(written: string, candidates: Iterable<string>): string | undefined {
  const lowercase = written.toLowerCase();
  let best: { candidate: string; distance: number } | undefined;
  for (const candidate of [...candidates].sort()) {
    const editDistance = distance(lowercase, candidate.toLowerCase());
    if (
      editDistance <= Math.max(2, Math.floor(candidate.length / 3)) &&
      editDistance * 2 <= candidate.length &&
      editDistance < (best?.distance ?? Infinity)
    ) {
      best = { candidate, distance: editDistance };
    }
  }
  if (best || lowercase.length < 3) return best?.candidate;
  return [...candidates].sort().find((candidate) => candidate.toLowerCase().includes(lowercase));
}

/** Formats names as a sorted list for a message: `a`, `b` and `c`. */
export function formatNameList(names: Iterable<string>): string {
  const quoted = [...names].sort().map((name) => `\`${name}\``);
  const last = quoted.pop();
  if (last === undefined) return "none";
  return quoted.length === 0 ? last : `${quoted.join(", ")} and ${last}`;
}
