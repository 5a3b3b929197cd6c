import { readFileSync } from "node:fs";
import { join } from "node:path";

/*
 * What pushes and verbs have to judge alike is written once, on one line of a script. Verbs take it from this checkout: the scripts on a machine
 * may be older, or damaged. Paths are from the checkout's root.
 */

function lineOf(path: string, pattern: string): string {
  const found = new RegExp(pattern, "m").exec(readFileSync(join(__dirname, "..", "..", path), "utf8"));
  if (!found) throw new Error(`${path} has no line ${pattern}`);
  return found[0];
}

/** A command that defines this function, and calls it. */
export function shellFunction(path: string, name: string): string {
  return `{ ${lineOf(path, `^${name}\\(\\) \\{.*\\}$`)}; ${name}; }`;
}

/** The value of a constant that the script defines in single quotes. */
export function shellConstant(path: string, name: string): string {
  return lineOf(path, `(?<=^${name}=')[^']*`);
}

/** The same value, split at spaces. */
export function shellWords(path: string, name: string): string[] {
  return shellConstant(path, name).split(" ");
}
