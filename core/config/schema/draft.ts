import type { Problem } from "../problems.ts";
import { EncryptedSecret } from "../../base/encrypted.ts";
import { fillDefaults } from "./introspect.ts";
import { explainZodIssue, reportUnknownKey, type SchemaViolation } from "./issues.ts";
import { stackFileSchema, type StackFile } from "./stackFile.ts";
import { formatKeyPath, type KeyPathSegment } from "./messages.ts";

/**
 * The usable part of a stack file: constant defaults are filled in, unknown keys are removed, and missing or mistyped
 * values are `undefined`. An invalid entry keeps its key, so that references to it cause no follow-up errors.
 */
export type PartialStackFile = DeepPartial<StackFile>;

type DeepPartial<T> = T extends EncryptedSecret
  ? T
  : T extends (infer Item)[]
    ? (DeepPartial<Item> | undefined)[]
    : T extends object
      ? { [Key in keyof T]?: DeepPartial<T[Key]> }
      : T;

/** The result of schema validation. `stackFile` is set only if there are no problems. */
export interface SchemaResult {
  draft: PartialStackFile;
  stackFile?: StackFile;
  problems: Problem[];
}

export function validateSchema(raw: unknown): SchemaResult {
  const forbiddenKeys: SchemaViolation[] = [];
  const draft = copyForPruning(raw, [], forbiddenKeys);
  const parsed = stackFileSchema.safeParse(draft);
  const findings = [
    ...forbiddenKeys,
    ...(parsed.error?.issues ?? []).flatMap((issue) => explainZodIssue(issue, draft)),
  ];
  for (const finding of findings) pruneInvalidValue(draft, finding);
  fillDefaults(stackFileSchema, draft);
  return {
    draft: isMap(draft) ? draft : {},
    stackFile: findings.length === 0 ? parsed.data : undefined,
    problems: dropFollowUpErrors(findings).map((finding) => finding.problem),
  };
}

/** Reports a misspelled key only once, by dropping the "is missing" error for the suggested key. */
function dropFollowUpErrors(findings: SchemaViolation[]): SchemaViolation[] {
  const suggestedPaths = new Set(
    findings.flatMap((finding) =>
      finding.suggestedKey === undefined ? [] : [formatKeyPath([...finding.path.slice(0, -1), finding.suggestedKey])],
    ),
  );
  return findings.filter((finding) => finding.kind !== "missing" || !suggestedPaths.has(finding.problem.path));
}

/**
 * Makes a deep copy of the configuration, from which invalid values can then be removed. Reports and omits any
 * `__proto__` key, which zod would skip silently.
 */
function copyForPruning(value: unknown, path: KeyPathSegment[], forbiddenKeys: SchemaViolation[]): unknown {
  if (Array.isArray(value)) return value.map((item, index) => copyForPruning(item, [...path, index], forbiddenKeys));
  if (!isMap(value)) return value;
  const result: Record<string, unknown> = {};
  for (const [key, item] of Object.entries(value)) {
    if (key === "__proto__") forbiddenKeys.push(reportUnknownKey(path, key));
    else if (item !== undefined) result[key] = copyForPruning(item, [...path, key], forbiddenKeys);
  }
  return result;
}

function pruneInvalidValue(draft: unknown, finding: SchemaViolation): void {
  if (finding.kind === "missing") return;
  let parent: unknown = draft;
  for (const part of finding.path.slice(0, -1)) {
    if (typeof parent !== "object" || parent === null) return;
    parent = (parent as Record<KeyPathSegment, unknown>)[part];
  }
  const last = finding.path.at(-1);
  if (typeof parent !== "object" || parent === null || last === undefined) return;
  const values = parent as Record<KeyPathSegment, unknown>;
  if (finding.kind === "unknown") Reflect.deleteProperty(values, last);
  else values[last] = undefined;
}

function isMap(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof EncryptedSecret);
}

/** Returns the entries of a map sorted by key, so that results do not depend on the order in the file. */
export function sortedEntries<T>(map: Record<string, T> | undefined): [name: string, value: T][] {
  return Object.entries(map ?? {}).sort(([a], [b]) => (a < b ? -1 : 1));
}

export function sortedKeys(map: Record<string, unknown> | undefined): string[] {
  return Object.keys(map ?? {}).sort();
}

/** Whether the key is present, even if its value is invalid. */
export function hasKey<T extends object>(map: T | undefined, key: keyof T): boolean {
  return map !== undefined && Object.hasOwn(map, key);
}
