import { readFileSync } from "node:fs";
import { join } from "node:path";

// Logic that both the push scripts and the commands need is defined once, on one line of a script. Commands read it
// from this installation, because the scripts on a server may be older or damaged.

function findInScript(path: string, pattern: string): string {
  const found = new RegExp(pattern, "m").exec(readFileSync(join(__dirname, "..", "..", path), "utf8"));
  if (!found) throw new Error(`${path} has no line that matches ${pattern}`);
  return found[0];
}

/** Returns a shell command that defines the script's one-line function `name` and calls it. */
export function shellFunction(path: string, name: string): string {
  return `{ ${findInScript(path, `^${name}\\(\\) \\{.*\\}$`)}; ${name}; }`;
}

/** The value of a constant that the script defines in single quotes. */
export function shellConstant(path: string, name: string): string {
  return findInScript(path, `(?<=^${name}=')[^']*`);
}

/** The value of {@link shellConstant}, split at spaces. */
export function shellWords(path: string, name: string): string[] {
  return shellConstant(path, name).split(" ");
}
