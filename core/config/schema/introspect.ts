import { z } from "zod";
import { fieldDescriptions, type FieldDescription } from "../../base/fields.ts";
import type { KeyPathSegment } from "./messages.ts";

/*
 * Inspects the zod schema: the keys at a path, their descriptions and their defaults. zod documents `def` for this
 * purpose: https://zod.dev/packages/core
 */

export type ZodDefinition =
  | { type: "object"; shape: Record<string, z.ZodType> }
  | { type: "record"; valueType: z.ZodType }
  | { type: "array"; element: z.ZodType }
  | { type: "union"; options: z.ZodType[] }
  | { type: "optional"; innerType: z.ZodType }
  | { type: "default" | "prefault"; innerType: z.ZodType; defaultValue: unknown }
  | { type: "string" | "number" | "boolean" | "custom" };

export function getZodDefinition(schema: z.ZodType): ZodDefinition {
  return schema.def as unknown as ZodDefinition;
}

/** Removes the `optional` and `default` wrappers from a schema. */
export function unwrapOptionalAndDefault(schema: z.ZodType): z.ZodType {
  const inner = getZodDefinition(schema);
  return "innerType" in inner ? unwrapOptionalAndDefault(inner.innerType) : schema;
}

function getChildSchema(schema: z.ZodType, part: KeyPathSegment): z.ZodType | undefined {
  const inner = getZodDefinition(schema);
  switch (inner.type) {
    case "object":
      return Object.hasOwn(inner.shape, part) ? inner.shape[part] : undefined;
    case "record":
      return inner.valueType;
    case "array":
      return inner.element;
    case "union":
      return inner.options
        .map((option) => getChildSchema(unwrapOptionalAndDefault(option), part))
        .find((found) => found !== undefined);
    default:
      return undefined;
  }
}

export function schemaAt(schema: z.ZodType, path: readonly KeyPathSegment[]): z.ZodType | undefined {
  return path.reduce<z.ZodType | undefined>((current, part) => {
    const next = current && getChildSchema(current, part);
    return next && unwrapOptionalAndDefault(next);
  }, unwrapOptionalAndDefault(schema));
}

/** Returns the description of the field at a path, or `undefined` if there is none. */
export function findFieldDescription(schema: z.ZodType, path: readonly KeyPathSegment[]): FieldDescription | undefined {
  const found = schemaAt(schema, path);
  return found && fieldDescriptions.get(found);
}

/** Whether the value at a path, or one of its parents, is secret or hidden and must not be printed. */
export function mustRedactValueAtPath(schema: z.ZodType, path: readonly KeyPathSegment[]): boolean {
  return path.some((_, depth) => {
    const field = findFieldDescription(schema, path.slice(0, depth + 1));
    return field?.secret === true || field?.hidden === true;
  });
}

/** Returns the object alternative of a union, or the schema itself if it has none. */
export function findObjectAlternative(schema: z.ZodType): z.ZodType {
  const inner = getZodDefinition(schema);
  if (inner.type !== "union") return schema;
  return inner.options.find((option) => getZodDefinition(option).type === "object") ?? schema;
}

/** Returns the allowed keys of the map at a path, or `undefined` if the user chooses the keys. */
export function knownKeys(schema: z.ZodType, path: readonly KeyPathSegment[]): string[] | undefined {
  const found = schemaAt(schema, path);
  if (!found) return undefined;
  const inner = getZodDefinition(findObjectAlternative(found));
  return inner.type === "object" ? Object.keys(inner.shape).sort() : undefined;
}

/**
 * Fills in the defaults of absent keys in a stack file that may be invalid. Keys with invalid values are left
 * unchanged.
 */
export function fillDefaults(schema: z.ZodType, value: unknown): void {
  if (typeof value !== "object" || value === null) return;
  const inner = getZodDefinition(unwrapOptionalAndDefault(schema));
  const values = value as Record<string, unknown>;
  if (inner.type === "record") {
    for (const item of Object.values(values)) fillDefaults(inner.valueType, item);
  } else if (inner.type === "object") {
    for (const [key, field] of Object.entries(inner.shape)) {
      const outer = getZodDefinition(field);
      if (!Object.hasOwn(values, key) && "defaultValue" in outer) values[key] = structuredClone(outer.defaultValue);
      fillDefaults(field, values[key]);
    }
  }
}
