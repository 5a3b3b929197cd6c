/** A configuration error or warning: its location, its cause and its fix. */
export interface Problem {
  /**
   * The key in the stack file without the namespace, e.g. `vips.www.ipv6` or `nameservers[0]`. Any other location is in
   * parentheses, e.g. `(line 12)`.
   */
  path: string;
  /** What is wrong, with the offending value unless it is a secret. */
  cause: string;
  /** How to fix the problem. The field name is part of the JSON output. */
  hint: string;
}

/** Formats all problems as one report, sorted by path so that the same file always produces the same text. */
export function formatProblems(problems: readonly Problem[], source: string): string {
  // Use a fixed locale, so that the order is the same on every machine.
  const sorted = [...problems].sort(
    (a, b) => a.path.localeCompare(b.path, "en", { numeric: true }) || a.cause.localeCompare(b.cause, "en"),
  );
  const count = sorted.length === 1 ? "1 problem" : `${sorted.length} problems`;
  return `${source}: ${count}${REPORT_HEADER_END}${sorted.map(formatProblem).join("\n")}`;
}

/** Ends the first line of a problem report. */
const REPORT_HEADER_END = ", nothing was changed\n";

/** Whether the text contains a report from {@link formatProblems}. Pulumi passes on only the text of a program's error. */
export function containsProblemReport(text: string): boolean {
  return text.includes(REPORT_HEADER_END);
}

/** Formats one error or warning as three indented lines: path, cause and fix. */
export function formatProblem({ path, cause, hint }: Problem): string {
  return `  ${path.startsWith("(") ? "" : "ha-cluster:"}${path}\n    ${cause}\n    → ${hint}`;
}

/** Keeps only the first problem of each path. Several servers often report the same problem for one key. */
export function firstProblemPerPath(problems: readonly Problem[]): Problem[] {
  const first = new Map<string, Problem>();
  for (const each of problems) if (!first.has(each.path)) first.set(each.path, each);
  return [...first.values()];
}
