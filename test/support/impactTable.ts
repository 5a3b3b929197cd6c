import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import type { FailureSeries } from "../../dev/harness/summarizeAttempts.ts";
import type { MonitorSummary } from "./monitors/lines.ts";

/** The measured effect of one change on clients. Times are in milliseconds, except for `seconds`. */
export interface ImpactResult {
  row: string;
  /** New connections per second and address family. */
  rate: number;
  seconds: number;
  sent: number;
  failed: number;
  slowest: number;
  retransmitted: number;
  /** The longest time that the test client fell behind its own schedule. */
  late: number;
  handovers: number;
  failures: FailureSeries[];
  seen: MonitorSummary[];
}

/** The folder for the results. Repeating a measurement replaces its previous row. */
const RESULTS_FOLDER = join(ROOT, "test-results");

/** Adds a result to `table.json` and `table.md` in the folder. @returns summary lines for the test log */
export function recordImpactResult(result: ImpactResult, folder = RESULTS_FOLDER): string[] {
  mkdirSync(folder, { recursive: true });
  const json = join(folder, "table.json");
  const before = existsSync(json) ? (JSON.parse(readFileSync(json, "utf8")) as ImpactResult[]) : [];
  const all = [...before.filter(({ row }) => row !== result.row), result];
  writeFileSync(json, `${JSON.stringify(all, undefined, 1)}\n`);
  writeFileSync(join(folder, "table.md"), formatImpactTable(all));
  const { seconds, failed, sent, slowest, retransmitted, late, handovers, seen } = result;
  return [
    `${seconds.toFixed(1)} s; ${failed} of ${sent} requests failed, slowest ${slowest} ms, ${retransmitted} over 900 ms, ${handovers} handovers, client at most ${late} ms late`,
    ...seen.map(summarizeMonitor),
  ];
}

const MONITOR_KINDS = ["download", "socket", "kept", "session"];

/** Formats the results as the Markdown table used in docs/rollouts.md. */
export function formatImpactTable(results: readonly ImpactResult[]): string {
  const head = [
    "change",
    "s",
    "failed of sent",
    "slowest, ms",
    "> 900 ms",
    "client late, ms",
    "download",
    "WebSocket",
    "kept",
    "session",
  ];
  const rows = results.map((each) => [
    each.row,
    each.seconds.toFixed(0),
    `${each.failed} of ${each.sent}`,
    `${each.slowest}`,
    `${each.retransmitted}`,
    `${each.late}`,
    ...MONITOR_KINDS.map((kind) => formatMonitorCell(each.seen.filter(({ witness }) => witness.startsWith(kind)))),
  ]);
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |\n`;
  const rates = [...new Set(results.map(({ rate }) => rate))].join(", ");
  const rule = head.map((_, index) => (index === 0 ? "---" : "---:"));
  return `${[head, rule, ...rows].map(line).join("")}\nNew connections a second and family: ${rates}.\n`;
}

/** Formats a table cell with the total number of broken and refused connections of these monitors. */
function formatMonitorCell(seen: readonly MonitorSummary[]): string {
  const breaks = seen.flatMap((each) => each.breaks);
  const refused = seen.reduce((sum, each) => sum + each.refused.length, 0);
  if (breaks.length + refused === 0) return "held";
  return `cut ${breaks.length}×${refused > 0 ? `, refused ${refused}×` : ""}`;
}

function summarizeMonitor({ witness, beats, renewed, breaks, refused, silence }: MonitorSummary): string {
  const when = (at: number): string => new Date(at).toISOString().slice(11, 23);
  const all = [
    ...breaks.map(
      ({ at, error, age, away }) =>
        `broke at ${when(at)} after ${(age / 1000).toFixed(1)} s: ${error} (${away === undefined ? "never came back" : `away ${away} ms`})`,
    ),
    ...refused.slice(0, 5).map(({ at, error }) => `refused at ${when(at)}: ${error}`),
  ];
  const counts = `${beats} answers, longest silence ${silence} ms${renewed > 0 ? `, renewed ${renewed}×` : ""}`;
  return `${witness}: ${counts}${all.length > 0 ? `; ${all.join("; ")}` : ""}`;
}
