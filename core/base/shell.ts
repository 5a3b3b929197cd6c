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
