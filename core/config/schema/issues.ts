import type { z } from "zod";
import type { Problem } from "../problems";
import { Encrypted } from "../../base/encrypted";
import type { Fault } from "../../base/fields";
import { fieldAt, isHidden, knownKeys } from "./introspect";
import { stackFile } from "./stackFile";
import { describe, listNames, nearest, pathText, type PathPart } from "./messages";

/** A schema violation, with the path of the value that it makes unusable. */
export interface ShapeFinding {
  kind: "unknown" | "missing" | "wrong";
  path: PathPart[];
  problem: Problem;
  /** For an unknown key, the key that the user probably intended. */
  meant?: string;
}

type Issue = z.core.$ZodIssue;

export function explain(issue: Issue, raw: unknown): ShapeFinding[] {
  return translate(issue, [], raw);
}

function translate(issue: Issue, prefix: readonly PathPart[], raw: unknown): ShapeFinding[] {
  const path = [...prefix, ...(issue.path as PathPart[])];
  switch (issue.code) {
    case "unrecognized_keys":
      return issue.keys.map((key) => unknownKey(path, key));
    case "invalid_union": {
      // Report the alternative that matched deepest: a map with one invalid value is an invalid map, not an invalid
      // string.
      const deepest = issue.errors.find((issues) =>
        issues.some((inner) => inner.path.length > 0 || inner.code === "unrecognized_keys"),
      );
      const rule = issue.errors.flat().find((inner) => inner.code === "custom");
      if (deepest) return deepest.flatMap((inner) => translate(inner, path, raw));
      return rule ? translate(rule, path, raw) : [missingOrWrongType(path, raw)];
    }
    case "custom": {
      const fault = issue.params as Fault | undefined;
      return fault
        ? [{ kind: "wrong", path, problem: { path: pathText(path), cause: fault.cause, mend: fault.mend } }]
        : [missingOrWrongType(path, raw)];
    }
    default:
      return [missingOrWrongType(path, raw)];
  }
}

/** Builds the error for an unknown key, with a suggestion if a similar key exists. */
export function unknownKey(parent: readonly PathPart[], key: string): ShapeFinding {
  const path = [...parent, key];
  const known = knownKeys(stackFile, parent) ?? [];
  const meant = nearest(key, known);
  return {
    kind: "unknown",
    path,
    meant,
    problem: {
      path: pathText(path),
      cause: "is not a known key",
      mend:
        meant === undefined
          ? `remove it, or use one of the valid keys: ${listNames(known)}`
          : `did you mean \`${meant}\`?`,
    },
  };
}

function missingOrWrongType(path: PathPart[], raw: unknown): ShapeFinding {
  const field = fieldAt(stackFile, path) ?? { what: "a different value", example: "…" };
  const expected = field.what.replace(/,$/, "");
  const key = path.at(-1);
  const namespace = path.length === 1 ? "ha-cluster:" : "";
  const line = typeof key === "string" ? `${namespace}${key}: ${field.example}` : field.example;
  const { present, value } = lookUp(raw, path);
  const location = { path: pathText(path) || "(stack file)" };
  if (!present) {
    const hint = field.secret === true ? setSecret(path) : `add it, for example \`${line}\``;
    return { kind: "missing", path, problem: { ...location, cause: `is missing; expected ${expected}`, mend: hint } };
  }
  if (value === null || value === undefined || value === "") {
    return {
      kind: "wrong",
      path,
      problem: {
        ...location,
        cause: `has no value; expected ${expected}`,
        mend: `set a value, for example \`${line}\``,
      },
    };
  }
  const cause = `is ${describe(value, !isHidden(stackFile, path))}; expected ${expected}`;
  return { kind: "wrong", path, problem: { ...location, cause, mend: mendType(value, line, key, field.example) } };
}

function mendType(value: unknown, line: string, key: PathPart | undefined, example: string): string {
  const formatLine = (text: string) => (typeof key === "string" ? `\`${key}: ${text}\`` : `\`${text}\``);
  const genericHint = `use for example \`${line}\``;
  if (value instanceof Encrypted)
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
export function setSecret(path: readonly PathPart[]): string {
  const nested = path.length > 1 ? "--path " : "";
  return `set it with \`pulumi config set --secret ${nested}ha-cluster:${pathText(path)} < FILE\``;
}

function lookUp(raw: unknown, path: readonly PathPart[]): { present: boolean; value?: unknown } {
  let value = raw;
  for (const part of path) {
    if (typeof value !== "object" || value === null || !Object.hasOwn(value, part)) return { present: false };
    value = (value as Record<PathPart, unknown>)[part];
  }
  return { present: true, value };
}
