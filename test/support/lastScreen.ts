/** What an operator still sees of a command's output, on a terminal of 25 lines. */
export function lastScreen(output: string): string {
  return output.trimEnd().split("\n").slice(-25).join("\n");
}
