import { z } from "zod";
import { NONE } from "../../core/config/dataProtection.ts";
import { PULUMI_CONFIG_PREFIX } from "../../core/config/engineValues.ts";
import { findFieldDescription } from "../../core/config/schema/introspect.ts";
import { getStackKeyDocs } from "./stackKeys.ts";
import { stackFileSchema } from "../../core/config/schema/stackFile.ts";

/** Required keys below `external` that a stack file with `external.routed` leaves out. */
const KEYS_OPTIONAL_IF_ROUTED = ["gateway", "prefix", "vipRanges"];

const ENCRYPTED_VALUE = { type: "object", properties: { secure: { type: "string" } }, required: ["secure"] } as const;

/**
 * Returns a stack file key's documentation without links and bold text, which editors would show as Markdown source.
 */
function describeInPlainText(schema: z.ZodType): string | undefined {
  const row = getStackKeyDocs(schema);
  if (!row) return undefined;
  const markdown = `${row.description}. Default: ${row.default}${row.limits && `. Limits: ${row.limits}`}`;
  return markdown.replace(/\[([^\]]+)\]\([^)]+\)/g, "$1").replaceAll("**", "");
}

/**
 * Builds the JSON Schema of each top-level key.
 *
 * @param secretSchema the schema of a secret's value
 */
export function buildKeySchemas(secretSchema: object): Record<string, z.core.JSONSchema._JSONSchema> {
  const { properties = {} } = z.toJSONSchema(stackFileSchema, {
    target: "draft-7",
    io: "input",
    unrepresentable: "any",
    override: ({ zodSchema, jsonSchema }) => {
      const schema = zodSchema as unknown as z.ZodType;
      const field = findFieldDescription(schema, []);
      if (!field) return;
      jsonSchema.description = `${describeInPlainText(schema) ?? field.what.replace(/,$/, "")}. Example: ${field.example}`;
      jsonSchema.required &&= jsonSchema.required.filter((key) => !KEYS_OPTIONAL_IF_ROUTED.includes(key));
      if (field.mayBeNone && jsonSchema.properties) {
        const { type, properties, required, additionalProperties } = jsonSchema;
        jsonSchema.anyOf = [{ type, properties, required, additionalProperties }, { const: NONE }];
        Object.assign(jsonSchema, {
          type: undefined,
          properties: undefined,
          required: undefined,
          additionalProperties: undefined,
        });
      }
      if (field.secret) Object.assign(jsonSchema, { anyOf: undefined }, secretSchema);
    },
  });
  return properties;
}

/**
 * Builds a JSON Schema of `Pulumi.<stack>.yaml`, for completion and hints in editors. It covers keys, types and defaults;
 * `ha-cluster plan` checks the rest.
 */
export function buildStackFileSchema(): object {
  const namespaced = Object.fromEntries(
    Object.entries(buildKeySchemas(ENCRYPTED_VALUE)).map(([key, value]) => [PULUMI_CONFIG_PREFIX + key, value]),
  );
  return {
    $schema: "http://json-schema.org/draft-07/schema#",
    title: "ha-cluster stack file",
    type: "object",
    required: ["config"],
    properties: {
      config: {
        type: "object",
        properties: namespaced,
        // Any other key can come from Pulumi.yaml.
        required: [`${PULUMI_CONFIG_PREFIX}rootSecret`],
        // Keys of other namespaces, such as `openstack:cloud`, are allowed.
        patternProperties: { [`^(?!${PULUMI_CONFIG_PREFIX})`]: true },
        additionalProperties: false,
      },
    },
  };
}
