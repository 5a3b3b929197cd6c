import { readFileSync } from "node:fs";
import { join } from "node:path";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import type { Role } from "../../../core/plan/servers.ts";
import { type Scripts, selectScriptsForRole } from "../../../core/push/render/scripts.ts";

const FIXTURES = join(import.meta.dirname, "../fixtures");

/** Returns the scripts that a server of this role has in /opt/ha-cluster, by file name. */
export function readScripts(role: Role, tier?: string): Scripts {
  return selectScriptsForRole(readNodeFiles(), role, tier);
}

/** Reads a bundle template and fills in placeholders like @ADDRESS@. Throws if a value is missing or unused. */
export function renderFixture(name: string, values: Record<string, string> = {}): string {
  let text = readFileSync(join(FIXTURES, name), "utf8");
  for (const [key, value] of Object.entries(values)) {
    if (!text.includes(`@${key}@`)) throw new Error(`fixture ${name} has no @${key}@`);
    text = text.replaceAll(`@${key}@`, () => value);
  }
  const unfilled = /@[A-Z_]+@/.exec(text);
  if (unfilled) throw new Error(`fixture ${name} needs a value for ${unfilled[0]}`);
  return text;
}

/** Replaces the first occurrence of `from`, and throws if there is none. */
export function replaceOrThrow(text: string, from: string, to: string): string {
  if (!text.includes(from)) throw new Error(`nothing to replace: ${from}`);
  return text.replace(from, () => to);
}

/** Returns the source of the Python sample application. */
export function readSampleApp(): string {
  return readNodeFiles().samples["python/sample/wsgi.py"]!;
}
