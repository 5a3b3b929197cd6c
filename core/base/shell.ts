import { readFileSync } from "node:fs";
import { join } from "node:path";

// Logic shared by the server scripts and the CLI is defined once, on one line of a shell script. The CLI reads that
// line from its local copy of the script, because the copy on a server may be older or damaged.

function findInScript(path: string, pattern: string): string {
  const found = new RegExp(pattern, "m").exec(readFileSync(join(import.meta.dirname, "..", "..", path), "utf8"));
  if (!found) throw new Error(`${path} has no line that matches ${pattern}`);
  return found[0];
}

/** Returns a shell command that defines the script's one-line function `name` and calls it. */
export function extractShellFunctionCall(path: string, name: string): string {
  return `{ ${findInScript(path, `^${name}\\(\\) \\{.*\\}$`)}; ${name}; }`;
}

/** Returns the value of a single-quoted constant in the shell script at `path`. */
export function readShellConstant(path: string, name: string): string {
  return findInScript(path, `(?<=^${name}=')[^']*`);
}

/** Returns the value of a shell script's constant, split at spaces. */
export function readShellConstantWords(path: string, name: string): string[] {
  return readShellConstant(path, name).split(" ");
}

/** Quotes one argument of a command line for systemd.service(5). `%` and `$` are special even inside quotes. */
export function quoteSystemdArgument(argument: string): string {
  return `"${argument.replaceAll(/["\\]/g, "\\$&").replaceAll("%", "%%").replaceAll("$", "$$$$")}"`;
}

/** Quotes text as a single word for a POSIX shell. */
export function quoteForShell(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Quotes a shell word only if it has special characters. Use it for commands that are printed for the user to run. */
export function quoteIfNeeded(text: string): string {
  return /^[\w./:-]+$/.test(text) ? text : quoteForShell(text);
}
