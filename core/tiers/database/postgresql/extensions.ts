import { docs, listOf, patternStringSchema } from "../../../base/fields.ts";
import type { EngineSettingDefinition } from "../engine.ts";
import type { ServerSettings } from "../serverSettings.ts";

export const EXTENSION_SETTING_DEFINITIONS: Record<string, EngineSettingDefinition> = {
  extensions: {
    schema: listOf(
      patternStringSchema(/^[a-z][a-z0-9_-]{0,62}$/, "the name of an extension", "pg_trgm"),
      "extensions",
    ).register(docs, {
      description: "A list of [extensions](database-settings.md#settings) to create in every database",
      limits: "PostgreSQL only",
      effect: "reload: `pg_stat_statements` restarts PostgreSQL",
    }),
  },
  extensionPackages: {
    schema: listOf(
      patternStringSchema(/^postgresql-[a-z0-9.-]*[a-z0-9]$/, "a PostgreSQL package name", "postgresql-17-postgis-3"),
      "Debian packages",
    ).register(docs, {
      description: "A list of Debian packages with extensions that are not part of PostgreSQL",
      limits: "PostgreSQL only; each name starts with `postgresql-`",
      effect: "reload",
    }),
  },
};

/** Adds pg_stat_statements to `shared_preload_libraries` if that extension is listed, because it fails otherwise. */
export function withPreloadedLibraries(settings: ServerSettings, extensions: readonly string[]): ServerSettings {
  const library = "pg_stat_statements";
  const libraries = String(settings["shared_preload_libraries"] ?? "");
  if (!extensions.includes(library) || libraries.includes(library)) return settings;
  return { ...settings, shared_preload_libraries: libraries === "" ? library : `${libraries},${library}` };
}
