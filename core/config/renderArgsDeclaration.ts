import type { z } from "zod";
import { buildKeySchemas } from "./jsonSchema.ts";

type Schema = z.core.JSONSchema.JSONSchema;

/** Renders the TypeScript declaration of `HaClusterArgs`, with each key's documentation. */
export function renderArgsDeclaration(): string {
  const properties = buildKeySchemas({ type: "string" });
  return `import type { Input } from "@pulumi/pulumi";

/** The keys of a stack file, without the \`ha-cluster:\` prefix. Paths are relative to the folder of Pulumi.yaml. */
export interface HaClusterArgs ${renderType({ properties, required: ["rootSecret"] }, "")}
`;
}

function renderType(schema: Schema, indent: string): string {
  const renderInput = (child: unknown): string => `Input<${renderType(child as Schema, indent)}>`;
  const values = schema.enum ?? (schema.const === undefined ? undefined : [schema.const]);
  if (values) return values.map((value) => JSON.stringify(value)).join(" | ");
  if (schema.anyOf) return schema.anyOf.map((option) => renderType(option, indent)).join(" | ");
  if (schema.properties) return renderProperties(schema, indent);
  if (schema.type === "object") return `Record<string, ${renderInput(schema.additionalProperties)}>`;
  if (schema.type === "array") return `readonly ${renderInput(schema.items)}[]`;
  return [schema.type ?? "unknown"].flat().join(" | ").replace("integer", "number");
}

function renderProperties({ properties = {}, required = [] }: Schema, indent: string): string {
  const inner = `${indent}  `;
  const lines = Object.entries(properties as Record<string, Schema>).flatMap(([key, child]) => [
    ...(child.description ? [`/** ${child.description.replaceAll("*/", "*\\/")} */`] : []),
    `${JSON.stringify(key)}${required.includes(key) ? "" : "?"}: Input<${renderType(child, inner)}>;`,
  ]);
  return `{\n${lines.map((line) => `${inner}${line}\n`).join("")}${indent}}`;
}
