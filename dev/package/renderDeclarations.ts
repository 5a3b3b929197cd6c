import { readFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";
import type { z } from "zod";
import { PACKAGE_ROOT } from "../../clients/project.ts";
import { buildKeySchemas } from "./jsonSchema.ts";

type Schema = z.core.JSONSchema.JSONSchema;
type WrapType = (type: string) => string;

/** The published declarations, by the file that holds them. */
const PUBLIC_NAMES: Record<string, string[]> = {
  "api.ts": ["RoutedClusterConfig", "CreateClusterArgs", "createCluster"],
  "program/haCluster.ts": ["SUPPORTED_OPTIONS", "HaClusterOptions", "HaCluster"],
  "program/declareCluster.ts": ["ClusterOutputs"],
  "core/plan/describe.ts": ["ClusterSummary", "ServerDescription"],
};

/**
 * Renders the package's types as one file that imports only Pulumi, so that they check under any compiler options.
 * The configuration's types come from the JSON Schema, which has each key's documentation.
 */
export function renderDeclarations(): string {
  const keys = { properties: buildKeySchemas({ type: "string" }), required: ["rootSecret"] };
  return `import * as pulumi from "@pulumi/pulumi";

${Object.entries(PUBLIC_NAMES).flatMap(readDeclarations).join("\n")}

/** The keys of a stack file, without the \`ha-cluster:\` prefix. Paths are relative to the folder of Pulumi.yaml. */
export interface ClusterConfig ${renderType(keys, (type) => type, "")}

/** The keys of {@link ClusterConfig}, each of which may be an Input. */
export interface HaClusterArgs ${renderType(keys, (type) => `pulumi.Input<${type}>`, "")}
`;
}

function readDeclarations([path, names]: [string, string[]]): string[] {
  const { outputText } = ts.transpileDeclaration(readFileSync(join(PACKAGE_ROOT, path), "utf8"), {});
  const { statements } = ts.createSourceFile(path, outputText, ts.ScriptTarget.Latest, true);
  const nameOf = (statement: ts.Statement): string | undefined =>
    /^(?:export |declare )+\w+ (\w+)/.exec(statement.getText())?.[1];
  const texts = names.map((name) => statements.find((each) => nameOf(each) === name)!.getFullText());
  // `#private` would need a target of ES2015 or later.
  return texts.map((text) => text.replace(/^ *#private;\n/m, ""));
}

function renderType(schema: Schema, wrap: WrapType, indent: string): string {
  const renderChild = (child: unknown): string => wrap(renderType(child as Schema, wrap, indent));
  const values = schema.enum ?? (schema.const === undefined ? undefined : [schema.const]);
  if (values) return values.map((value) => JSON.stringify(value)).join(" | ");
  if (schema.anyOf) return schema.anyOf.map((option) => renderType(option, wrap, indent)).join(" | ");
  if (schema.properties) return renderProperties(schema, wrap, indent);
  if (schema.type === "object") return `Record<string, ${renderChild(schema.additionalProperties)}>`;
  if (schema.type === "array") return `ReadonlyArray<${renderChild(schema.items)}>`;
  return [schema.type ?? "unknown"].flat().join(" | ").replace("integer", "number");
}

function renderProperties({ properties = {}, required = [] }: Schema, wrap: WrapType, indent: string): string {
  const inner = `${indent}  `;
  const lines = Object.entries(properties as Record<string, Schema>).flatMap(([key, child]) => [
    ...(child.description ? [`/** ${child.description.replaceAll("*/", "*\\/")} */`] : []),
    `${JSON.stringify(key)}${required.includes(key) ? "" : "?"}: ${wrap(renderType(child, wrap, inner))};`,
  ]);
  return `{\n${lines.map((line) => `${inner}${line}\n`).join("")}${indent}}`;
}
