import { z } from "zod";
import { docs, fieldDescriptions, mapOf, type FieldValidationError } from "../../base/fields.ts";

/** The value of `database.settings`: options of the database server, by the names in the vendor's manual. */
export type ServerSettings = Record<string, string | number | boolean>;

export const serverSettingsSchema = mapOf(
  z
    .union([z.string(), z.number(), z.boolean()])
    .register(fieldDescriptions, { what: "the value of a database setting", example: "500" }),
  "a map of database settings",
  "{ max_connections: 500 }",
)
  .optional()
  .register(docs, {
    description: "A [setting of the database server](database-settings.md), such as `max_connections`",
    limits: "not a setting that replication, failover or backups depend on",
    effect: "restart: Only if the setting needs it",
  });

/** Refuses the settings whose whole name matches one of the patterns in `names`, which are separated by white space. */
export interface ServerSettingRule {
  names: string;
  /** Returns true for the values that are allowed. If `accepts` is absent, all values are refused. */
  accepts?: (value: string) => boolean;
  cause: string;
  hint?: string;
}

/** Builds a rule for numeric settings that have a lower limit. */
export function requireAtLeast(names: string, minimum: number): ServerSettingRule {
  return {
    names,
    accepts: (value) => /^\d+$/.test(value) && Number(value) >= minimum,
    cause: `is not a whole number of at least ${minimum}`,
    hint: `write ${minimum} or more, without a unit`,
  };
}

/** Checks what can be checked without the database server, which validates the rest during the push. */
export function findServerSettingProblem(
  name: string,
  value: string,
  rules: readonly ServerSettingRule[],
): FieldValidationError | undefined {
  if (!/^[a-z][a-z0-9_]*(\.[a-z0-9_]+)?$/.test(name))
    return {
      cause: "is not the name of a setting",
      hint: "use lowercase letters, digits and underscores, as in `max_connections`",
    };
  if (/[^ -~]|['\\]/.test(value))
    return {
      cause: "contains a single quote, a backslash or a character that is not printable ASCII",
      hint: "remove that character; ha-cluster quotes the value itself",
    };
  const broken = rules.find(
    ({ names, accepts }) => new RegExp(`^(${names.split(/\s+/).join("|")})$`).test(name) && !accepts?.(value),
  );
  return broken && { cause: broken.cause, hint: broken.hint ?? "remove it" };
}

/** Renders sorted `name = 'value'` lines, which every engine accepts in its configuration file. */
export function renderServerSettings(settings: ServerSettings): string {
  return Object.entries(settings)
    .map(([name, value]) => `${name} = '${value === true ? "on" : value === false ? "off" : value}'\n`)
    .sort()
    .join("");
}
