import { readFileSync } from "node:fs";
import { join } from "node:path";
import { readNodeFiles } from "../../../core/scripts/readNodeFiles";
import type { Role } from "../../../core/plan/servers";
import { type Scripts, selectScripts } from "../../../core/render/scripts";

const FIXTURES = join(__dirname, "../fixtures");

/** What a machine of that role has in /opt/ha-cluster, by name. */
export function readScripts(role: Role, tier?: string): Scripts {
  return selectScripts(readNodeFiles(), role, tier);
}

/** A fixture is a bundle with names like @ADDRESS@ in it; every name must have a value, and every value be used. */
export function fixture(name: string, values: Record<string, string> = {}): string {
  let text = readFileSync(join(FIXTURES, name), "utf8");
  for (const [key, value] of Object.entries(values)) {
    if (!text.includes(`@${key}@`)) throw new Error(`fixture ${name} has no @${key}@`);
    text = text.replaceAll(`@${key}@`, () => value);
  }
  const left = /@[A-Z_]+@/.exec(text);
  if (left) throw new Error(`fixture ${name} wants a value for ${left[0]}`);
  return text;
}

/** One replacement that must take place. */
export function edit(text: string, from: string, to: string): string {
  if (!text.includes(from)) throw new Error(`nothing to replace: ${from}`);
  return text.replace(from, () => to);
}

/** The sample application's text, in Python. */
export function sampleApp(): string {
  return readNodeFiles().samples["python/sample/wsgi.py"]!;
}
