import type { Problem } from "../problems";
import { Encrypted } from "../../base/encrypted";
import { fillDefaults } from "./introspect";
import { explain, unknownKey, type ShapeFinding } from "./issues";
import { stackFile, type StackFile } from "./stackFile";
import { pathText, type PathPart } from "./messages";

/**
 * The usable part of a stack file: constant defaults are filled in, unknown keys are removed, and missing or mistyped
 * values are `undefined`. An invalid entry keeps its key, so that references to it cause no follow-up errors.
 */
export type Draft = Partially<StackFile>;

type Partially<T> = T extends Encrypted
  ? T
  : T extends (infer Item)[]
    ? (Partially<Item> | undefined)[]
    : T extends object
      ? { [Key in keyof T]?: Partially<T[Key]> }
      : T;

/** The result of schema validation. `stackFile` is set only if there are no problems. */
export interface Shape {
  draft: Draft;
  stackFile?: StackFile;
  problems: Problem[];
}

export function readShape(raw: unknown): Shape {
  const forbiddenKeys: ShapeFinding[] = [];
  const draft = copy(raw, [], forbiddenKeys);
  const parsed = stackFile.safeParse(draft);
  const findings = [...forbiddenKeys, ...(parsed.error?.issues ?? []).flatMap((issue) => explain(issue, draft))];
  for (const finding of findings) prune(draft, finding);
  fillDefaults(stackFile, draft);
  return {
    draft: isMap(draft) ? draft : {},
    stackFile: findings.length === 0 ? parsed.data : undefined,
    problems: withoutEchoes(findings).map((finding) => finding.problem),
  };
}

/** Reports a misspelled key only once, by dropping the "is missing" error for the suggested key. */
function withoutEchoes(findings: ShapeFinding[]): ShapeFinding[] {
  const suggestedPaths = new Set(
    findings.flatMap((finding) =>
      finding.meant === undefined ? [] : [pathText([...finding.path.slice(0, -1), finding.meant])],
    ),
  );
  return findings.filter((finding) => finding.kind !== "missing" || !suggestedPaths.has(finding.problem.path));
}

/** Makes a deep copy for pruning. Reports and omits any `__proto__` key, which zod would skip silently. */
function copy(value: unknown, path: PathPart[], forbiddenKeys: ShapeFinding[]): unknown {
  if (Array.isArray(value)) return value.map((item, index) => copy(item, [...path, index], forbiddenKeys));
  if (!isMap(value)) return value;
  const result: Record<string, unknown> = {};
  for (const [key, item] of Object.entries(value)) {
    if (key === "__proto__") forbiddenKeys.push(unknownKey(path, key));
    else if (item !== undefined) result[key] = copy(item, [...path, key], forbiddenKeys);
  }
  return result;
}

function prune(draft: unknown, finding: ShapeFinding): void {
  if (finding.kind === "missing") return;
  let parent: unknown = draft;
  for (const part of finding.path.slice(0, -1)) {
    if (typeof parent !== "object" || parent === null) return;
    parent = (parent as Record<PathPart, unknown>)[part];
  }
  const last = finding.path.at(-1);
  if (typeof parent !== "object" || parent === null || last === undefined) return;
  const values = parent as Record<PathPart, unknown>;
  if (finding.kind === "unknown") Reflect.deleteProperty(values, last);
  else values[last] = undefined;
}

function isMap(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Encrypted);
}

/** Returns the entries of a map sorted by key, so that results do not depend on the order in the file. */
export function sortedEntries<T>(map: Record<string, T> | undefined): [name: string, value: T][] {
  return Object.entries(map ?? {}).sort(([a], [b]) => (a < b ? -1 : 1));
}

export function names(map: Record<string, unknown> | undefined): string[] {
  return Object.keys(map ?? {}).sort();
}

/** Whether the key is present, even if its value is invalid. */
export function isGiven<T extends object>(map: T | undefined, key: keyof T): boolean {
  return map !== undefined && Object.hasOwn(map, key);
}
