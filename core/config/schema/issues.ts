import type { z } from "zod";
import type { Problem } from "../problems.ts";
import { EncryptedSecret } from "../../base/encrypted.ts";
import type { FieldValidationError } from "../../base/fields.ts";
import { findFieldDescription, mustRedactValueAtPath, knownKeys } from "./introspect.ts";
import { stackFileSchema } from "./stackFile.ts";
import { describeValue, formatNameList, findClosestMatch, formatKeyPath, type KeyPathSegment } from "./messages.ts";

/** A schema violation, with the path of the value that it makes unusable. */
export interface SchemaViolation {
  kind: "unknown" | "missing" | "wrong";
  path: KeyPathSegment[];
  problem: Problem;
  /** For an unknown key, the key that the user probably intended. */
  suggestedKey?: string;
}

type ZodIssue = z.core.$ZodIssue;

export function explainZodIssue(issue: ZodIssue, raw: unknown): SchemaViolation[] {
  return translateIssue(issue, [], raw);
}

function translateIssue(issue: ZodIssue, prefix: readonly KeyPathSegment[], raw: unknown): SchemaViolation[] {
  const path = [...prefix, ...(issue.path as KeyPathSegment[])];
  switch (issue.code) {
    case "unrecognized_keys":
      return issue.keys.map((key) => reportUnknownKey(path, key));
    case "invalid_union": {
      // Report the errors of the union member that matched best. If a key takes a string or a map, and the map has one
      // invalid value, report that value instead of "expected a string".
      const deepest = issue.errors.find((issues) =>
        issues.some((inner) => inner.path.length > 0 || inner.code === "unrecognized_keys"),
      );
      const rule = issue.errors.flat().find((inner) => inner.code === "custom");
      if (deepest) return deepest.flatMap((inner) => translateIssue(inner, path, raw));
      return rule ? translateIssue(rule, path, raw) : [reportMissingOrWrongType(path, raw)];
    }
    case "custom": {
      const fault = issue.params as FieldValidationError | undefined;
      return fault
        ? [{ kind: "wrong", path, problem: { path: formatKeyPath(path), cause: fault.cause, hint: fault.hint } }]
        : [reportMissingOrWrongType(path, raw)];
    }
    default:
      return [reportMissingOrWrongType(path, raw)];
  }
}

/** Builds the error for an unknown key, with a suggestion if a similar key exists. */
export function reportUnknownKey(parent: readonly KeyPathSegment[], key: string): SchemaViolation {
  const path = [...parent, key];
  const known = knownKeys(stackFileSchema, parent) ?? [];
  const suggestedKey = findClosestMatch(key, known);
  return {
    kind: "unknown",
    path,
    suggestedKey,
    problem: {
      path: formatKeyPath(path),
      cause: "is not a known key",
      hint:
        suggestedKey === undefined
          ? `remove it, or use one of the valid keys: ${formatNameList(known)}`
          : `did you mean \`${suggestedKey}\`?`,
    },
  };
}

export function reportMissingOrWrongType(path: KeyPathSegment[], raw: unknown): SchemaViolation {
  const field = findFieldDescription(stackFileSchema, path) ?? { what: "a different value", example: "…" };
  const expected = field.what.replace(/,$/, "");
  const key = path.at(-1);
  const namespace = path.length === 1 ? "ha-cluster:" : "";
  const line = typeof key === "string" ? `${namespace}${key}: ${field.example}` : field.example;
  const { present, value } = lookUpPath(raw, path);
  const location = { path: formatKeyPath(path) || "(stack file)" };
  if (!present) {
    const hint = field.secret === true ? setSecretHint(path) : `add it, for example \`${line}\``;
    return { kind: "missing", path, problem: { ...location, cause: `is missing; expected ${expected}`, hint } };
  }
  if (value === null || value === undefined || value === "") {
    return {
      kind: "wrong",
      path,
      problem: {
        ...location,
        cause: `has no value; expected ${expected}`,
        hint: `set a value, for example \`${line}\``,
      },
    };
  }
  const cause = `is ${describeValue(value, !mustRedactValueAtPath(stackFileSchema, path))}; expected ${expected}`;
  return {
    kind: "wrong",
    path,
    problem: { ...location, cause, hint: suggestTypeFix(value, line, key, field.example) },
  };
}

function suggestTypeFix(value: unknown, line: string, key: KeyPathSegment | undefined, example: string): string {
  const formatLine = (text: string) => (typeof key === "string" ? `\`${key}: ${text}\`` : `\`${text}\``);
  const genericHint = `use for example \`${line}\``;
  if (value instanceof EncryptedSecret)
    return `this key is not a secret; set it again without --secret, for example \`${line}\``;
  if (/^\d+$/.test(example)) {
    return typeof value === "string" && /^\d+(\.\d+)?$/.test(value)
      ? `remove the quotes: ${formatLine(String(Number(value)))}`
      : genericHint;
  }
  if (example === "true") {
    return value === "yes" || value === "no" ? `use ${formatLine(String(value === "yes"))}` : genericHint;
  }
  if (example.startsWith("["))
    return typeof value === "string" ? `enclose it in [ and ] to make it a list, for example \`${line}\`` : genericHint;
  if (example.startsWith("{")) return genericHint;
  // A string is expected. YAML parses `1` as a number, and `a: b` or a trailing colon as a map.
  if (typeof value === "number" || typeof value === "boolean")
    return `put it in quotes to make it a string: ${formatLine(`"${value}"`)}`;
  return genericHint;
}

/** Returns a hint for setting a secret from a file, which keeps the value off the command line. */
export function setSecretHint(path: readonly KeyPathSegment[]): string {
  const nested = path.length > 1 ? "--path " : "";
  return `set it with \`pulumi config set --secret ${nested}ha-cluster:${formatKeyPath(path)} < FILE\``;
}

function lookUpPath(raw: unknown, path: readonly KeyPathSegment[]): { present: boolean; value?: unknown } {
  let value = raw;
  for (const part of path) {
    if (typeof value !== "object" || value === null || !Object.hasOwn(value, part)) return { present: false };
    value = (value as Record<KeyPathSegment, unknown>)[part];
  }
  return { present: true, value };
}
