import { PULUMI_CONFIG_PREFIX } from "./engineValues.ts";
import type { Problem } from "./problems.ts";

type ConfigMap = Record<string, unknown>;

/** What Pulumi.yaml contributes to the configuration of every stack. */
export interface ProjectFile {
  /** The namespace of keys that are written without one. */
  name: string;
  /** The folder of the stack files, relative to the project. */
  stackConfigDir: string;
  /** The entries under `config:`. */
  config: ConfigMap;
  problems: Problem[];
}

export const NO_PROJECT_FILE: ProjectFile = { name: "ha-cluster", stackConfigDir: "", config: {}, problems: [] };

const DECLARATION_FIELDS = ["type", "description", "items", "secret", "default", "value"];

export function addNamespace(key: string, projectName: string): string {
  return key.includes(":") ? key : `${projectName}:${key}`;
}

/** Lists the project's defaults in the order that Pulumi applies them. A key can be a path, such as `ssh.user`. */
export function listProjectDefaults({ name, config }: ProjectFile): { path: (string | number)[]; value: unknown }[] {
  return Object.keys(config)
    .sort()
    .flatMap((key) => {
      const entry = config[key];
      const value = isConfigMap(entry) ? (entry.default ?? entry.value) : entry;
      if (value === undefined || value === null) return [];
      const path = [...addNamespace(key, name).matchAll(/\[(\d+)\]|\["(.*?)"\]|[^.[]+/g)].map(
        ([plain, index, quoted]) => (index === undefined ? (quoted ?? plain) : Number(index)),
      );
      return [{ path, value: path.length > 1 ? convertNestedDefault(value) : value }];
    });
}

/** Adds the defaults that a stack does not set. Like Pulumi, it never merges a default map into the stack's map. */
export function applyProjectDefaults(stackConfig: ConfigMap, project: ProjectFile): ConfigMap {
  const entries = Object.entries(stackConfig).map(([key, value]) => [addNamespace(key, project.name), value]);
  return listProjectDefaults(project).reduce<unknown>(
    (config, { path, value }) => setIfMissing(config, path, value),
    Object.fromEntries(entries),
  ) as ConfigMap;
}

/** Reports maps that were copied from a stack file. In Pulumi.yaml, a map declares a key instead of setting it. */
export function checkProjectDefaults(config: ConfigMap, projectName: string): Problem[] {
  return Object.entries(config)
    .filter(([key]) => addNamespace(key, projectName).startsWith(PULUMI_CONFIG_PREFIX))
    .filter(([, entry]) => isConfigMap(entry) && Object.keys(entry).some((key) => !DECLARATION_FIELDS.includes(key)))
    .map(([key]) => ({
      path: key,
      cause: "is a map without `value`, which Pulumi does not take as a default",
      hint: `write \`${key}: { value: { … } }\``,
    }));
}

function isConfigMap(value: unknown): value is ConfigMap {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Below the top level, Pulumi turns a default that looks like a boolean or an integer into one, even if quoted. */
function convertNestedDefault(value: unknown): unknown {
  if (value === "true" || value === "false") return value === "true";
  return typeof value === "string" && /^(?!0.)[-+]?\d+$/.test(value) ? Number(value) : value;
}

function setIfMissing(current: unknown, [key, ...rest]: (string | number)[], value: unknown): unknown {
  if (key === undefined) return current === undefined ? value : current;
  const parent = current ?? (typeof key === "number" ? [] : {});
  // A value of the wrong type is left for validation to report.
  if (typeof parent !== "object") return parent;
  const entry = { [key]: setIfMissing((parent as ConfigMap)[key], rest, value) };
  return Array.isArray(parent) ? Object.assign([], parent, entry) : { ...parent, ...entry };
}
