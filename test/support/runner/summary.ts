import { firstFailurePerFile, sumTestCounts, type TestCounts } from "./parts.ts";
import type { PartResult } from "./results.ts";

function formatCounts({ passed, failed, skipped }: TestCounts): string {
  return `${passed} passed, ${failed} failed, ${skipped} skipped`;
}

function formatSeconds(seconds: number): string {
  return `${seconds.toFixed(1).padStart(7)} s`;
}

function formatResult({ name, counts, seconds }: PartResult): string {
  return `${name.padEnd(52)} ${formatCounts(counts).padEnd(34)} ${formatSeconds(seconds)}`;
}

/** The end of a run's output: the failures, each part's result, the slowest files and the totals. */
export function formatSummary(results: readonly PartResult[], totalSeconds: number): string {
  const slowest = results
    .flatMap(({ name, seconds, secondsByFile = {} }) =>
      Object.entries(Object.keys(secondsByFile).length > 0 ? secondsByFile : { [name]: seconds }),
    )
    .sort(([, a], [, b]) => b - a)
    .slice(0, 10);
  return [
    ...results.flatMap(({ name, failures }) => (failures === "" ? [] : `\n--- failed: ${name}\n${failures}`)),
    "",
    ...results.map(formatResult),
    `\nThe run took ${Math.round(totalSeconds)} s. The slowest files and checks:`,
    ...slowest.map(([name, seconds]) => `${formatSeconds(seconds)}  ${name}`),
    // CI may show only the last lines of the output.
    ...results.flatMap(({ name, failures }) => firstFailurePerFile(failures).map((line) => `${name}: ${line}`)),
    `\ntests: ${formatCounts(sumTestCounts(results.map(({ counts }) => counts)))}`,
  ].join("\n");
}
