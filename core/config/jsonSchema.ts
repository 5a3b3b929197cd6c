import { z } from "zod";
import { fields } from "../base/fields";
import { NAMESPACE } from "./engineValues";
import { stackFileSchema } from "./schema/stackFile";

const ENCRYPTED_VALUE = { type: "object", properties: { secure: { type: "string" } }, required: ["secure"] } as const;

/**
 * Builds a JSON Schema of `Pulumi.<stack>.yaml`, for completion and hints in editors. It covers keys, types and defaults;
 * `ha-cluster plan` checks the rest.
 */
export function buildStackFileSchema(): object {
  const { properties = {}, required = [] } = z.toJSONSchema(stackFileSchema, {
    target: "draft-7",
    io: "input",
    unrepresentable: "any",
    override: ({ zodSchema, jsonSchema }) => {
      const field = fields.get(zodSchema);
      if (!field) return;
      jsonSchema.description = `${field.what.replace(/,$/, "")}. Example: ${field.example}`;
      if (field.secret) Object.assign(jsonSchema, { anyOf: undefined }, ENCRYPTED_VALUE);
    },
  });
  const namespaced = Object.fromEntries(Object.entries(properties).map(([key, value]) => [NAMESPACE + key, value]));
  return {
    $schema: "http://json-schema.org/draft-07/schema#",
    title: "ha-cluster stack file",
    type: "object",
    required: ["config"],
    properties: {
      config: {
        type: "object",
        properties: namespaced,
        required: required.map((key) => NAMESPACE + key),
        // Keys of other namespaces, such as `openstack:cloud`, are allowed.
        patternProperties: { [`^(?!${NAMESPACE})`]: true },
        additionalProperties: false,
      },
    },
  };
}
