import { z } from "zod";
import { docs, type StackKeyDocs } from "../../core/base/fields.ts";
import {
  getZodDefinition,
  unwrapOptionalAndDefault,
  findFieldDescription,
  findObjectAlternative,
  type ZodDefinition,
} from "../../core/config/schema/introspect.ts";

/** Returns the documentation of a key, completed with the default and the numeric range from its schema. */
export function getStackKeyDocs(schema: z.ZodType): Required<StackKeyDocs> | undefined {
  const found = docs.get(schema) ?? docs.get(unwrapOptionalAndDefault(schema));
  if (!found) return undefined;
  const range = findFieldDescription(schema, [])?.range?.map((limit) =>
    limit < 100_000 ? limit : limit.toLocaleString("en-US"),
  );
  return {
    ...found,
    default: found.default ?? describeDefault(getZodDefinition(schema)),
    limits: [range?.join(" to "), found.limits].filter(Boolean).join("; "),
  };
}

function describeDefault(definition: ZodDefinition): string {
  if (definition.type !== "default") return definition.type === "optional" ? "none" : "**required**";
  const value = definition.defaultValue;
  return `\`${typeof value === "string" ? value : JSON.stringify(value)}\``;
}

/**
 * Lists every leaf key with its schema. User-chosen names appear as `<name>`; a key that ends in `<name>` is listed
 * with the schema of the enclosing map.
 */
export function listSchemaKeys(schema: z.ZodType, key = "", value = schema): { key: string; schema: z.ZodType }[] {
  const unwrapped = unwrapOptionalAndDefault(value);
  const map = findObjectAlternative(unwrapped);
  if (map !== unwrapped) return [{ key, schema }, ...listSchemaKeys(map, key)];
  const inner = getZodDefinition(unwrapped);
  if (inner.type === "record") return listSchemaKeys(schema, `${key}.<name>`, inner.valueType);
  if (inner.type !== "object") return [{ key, schema }];
  return Object.entries(inner.shape).flatMap(([name, field]) =>
    listSchemaKeys(field, key === "" ? name : `${key}.${name}`),
  );
}
