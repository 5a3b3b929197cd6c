import { z } from "zod";
import { EncryptedSecret } from "./encrypted.ts";

/** Describes a field for error messages: the expected value, and an example in YAML. */
export interface FieldDescription {
  what: string;
  example: string;
  /** Whether the value is a secret, which is set with `pulumi config set --secret` and must never be printed. */
  secret?: boolean;
  /** Whether error messages must omit the value, because it may contain a secret by mistake. */
  hidden?: boolean;
  /** Whether the stack file may say `none` instead; see core/config/dataProtection.ts. */
  mayBeNone?: boolean;
  /** The minimum and maximum of a numeric value, shown in the configuration reference. */
  range?: number[];
}

export const fieldDescriptions = z.registry<FieldDescription>();

/** What changing a key does to a running cluster. docs/configuration.md defines each value. */
type Effect = "nothing" | "reload" | "handover" | "restart" | "stop" | "replace" | "come and go" | "refused";

/**
 * The documentation of a stack file key, for docs/configuration.md and the JSON Schema. The text is Markdown,
 * with links relative to docs/.
 */
export interface StackKeyDocs {
  description: string;
  /**
   * The documented default value. Set it if the schema has no default, or if another stack file key makes this key
   * required.
   */
  default?: string;
  /** The documented restrictions on the value, other than its numeric range. */
  limits?: string;
  /** What changing the key does, optionally with a note. For a refused change, the note gives an alternative. */
  effect: Effect | `${Effect}: ${string}`;
}

/**
 * The zod registry of documentation for stack file keys. Register a schema last, after `.optional()` or `.default()`.
 * Each stack file key needs its own schema instance.
 */
export const docs = z.registry<StackKeyDocs>();

/** The cause and fix of a validation error, attached to a custom zod issue. */
export interface FieldValidationError {
  cause: string;
  hint: string;
}

/** Builds a zod check for a value of the right type. `fault` returns what is wrong with the value, if anything. */
function toZodCheck<T>(
  fault: (value: T) => FieldValidationError | undefined,
): (context: z.core.ParsePayload<T>) => void {
  return (context) => {
    const found = fault(context.value);
    if (found)
      context.issues.push({ code: "custom", input: context.value, params: { ...found }, message: found.cause });
  };
}

/**
 * Builds a schema for one line of printable text. The value is used in names and configuration files, where a line
 * break would inject a line.
 */
export function text(what: string, example: string) {
  return z
    .string()
    .check(
      toZodCheck((value) => {
        if (value.trim() === "")
          return { cause: `has no value; ${what} belongs here`, hint: `write for example \`${example}\`` };
        if (!/[\p{Cc}\p{Zl}\p{Zp}]/u.test(value)) return undefined;
        return {
          cause: "contains a line break or another control character",
          hint: `write ${what} on one line, for example \`${example}\``,
        };
      }),
    )
    .register(fieldDescriptions, { what, example });
}

/** Builds a schema for multi-line text, such as a certificate. */
export function multilineStringSchema(what: string, example: string) {
  return z
    .string()
    .check(
      toZodCheck((value) =>
        value.trim() === "" ? { cause: `has no value; ${what} belongs here`, hint: `write ${example}` } : undefined,
      ),
    )
    .register(fieldDescriptions, { what, example, hidden: true });
}

/** Builds a schema for text that matches a pattern. The error message omits the value, which may be a secret. */
export function patternStringSchema(pattern: RegExp, what: string, example: string) {
  return z
    .string()
    .check(
      toZodCheck((value) =>
        pattern.test(value) ? undefined : { cause: `is not ${what}`, hint: `write for example \`${example}\`` },
      ),
    )
    .register(fieldDescriptions, { what, example, hidden: true });
}

export function secret(what: string) {
  return z
    .union([z.string(), z.instanceof(EncryptedSecret)])
    .register(fieldDescriptions, { what, example: "{ secure: … }", secret: true });
}

export function wholeNumber(noun: string, min: number, max: number, example: number) {
  const what = `${noun} (a whole number from ${min} to ${max})`;
  return z
    .number()
    .check(
      toZodCheck((value) => {
        if (Number.isInteger(value) && value >= min && value <= max) return undefined;
        return {
          cause: `${value} is not ${what}`,
          hint: `write a whole number from ${min} to ${max}, for example \`${example}\``,
        };
      }),
    )
    .register(fieldDescriptions, { what, example: String(example), range: [min, max] });
}

export function portSchema(example: number) {
  return wholeNumber("a port", 1, 65535, example);
}

export function booleanSchema() {
  return z.boolean().register(fieldDescriptions, { what: "a yes/no value", example: "true" });
}

type MapFlags = Pick<FieldDescription, "hidden" | "mayBeNone">;

/** Builds a schema for a map with fixed keys. */
export function section<Shape extends z.ZodRawShape>(what: string, example: string, keys: Shape, flags?: MapFlags) {
  return describeField(z.strictObject(keys), { what, example, ...flags });
}

/** Builds a schema for a map whose keys the user chooses. */
export function mapOf<T extends z.ZodType>(value: T, what: string, example: string, flags?: MapFlags) {
  return describeField(z.record(z.string(), value), { what, example, ...flags });
}

export function listOf<T extends z.ZodType>(
  item: T,
  plural: string,
  example = `[${fieldDescriptions.get(item)!.example}]`,
) {
  return describeField(z.array(item), { what: `a list of ${plural}`, example });
}

export function networkList() {
  return listOf(text("a network", "203.0.113.0/24"), "networks");
}

/** Builds a schema that accepts one value for all datacenters, or a map with one value per datacenter. */
export function perDatacenterSchema<T extends z.ZodType>(value: T, what = fieldDescriptions.get(value)!.what) {
  return describeField(z.union([value, z.record(z.string(), value)]), {
    what: `${what}, or a map with one per datacenter,`,
    example: fieldDescriptions.get(value)!.example,
  });
}

/** Does what `schema.register` does, whose type does not resolve for a generic schema. */
export function describeField<T extends z.ZodType>(schema: T, description: FieldDescription): T {
  fieldDescriptions.add(schema, description);
  return schema;
}
