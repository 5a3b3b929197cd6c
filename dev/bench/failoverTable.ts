import type { DrillMetrics } from "../../commands/drill/figures.ts";

/** The measurements from injecting one fault once in the failover benchmark. */
export interface FaultRunResult {
  fault: string;
  figures: DrillMetrics;
  /** For a fault with a recovery target: the milliseconds until another load balancer served every request. */
  servedAfter?: number;
  /** The longest delay of the traffic generator behind its schedule, in milliseconds. */
  lag: number;
  /** The health problems that remained after the run. */
  problems: readonly string[];
}

const FAILOVER_TABLE_COLUMNS: [name: string, of: (run: FaultRunResult) => number | undefined][] = [
  ["gap IPv4", ({ figures }) => figures.ipv4?.longest],
  ["gap IPv6", ({ figures }) => figures.ipv6?.longest],
  ["gap gateway", ({ figures }) => figures.gateway],
  ["gap internal VIP", ({ figures }) => figures.internalVip],
  ["gap writes", ({ figures }) => figures.writes?.longest],
  ["sent IPv4", ({ figures }) => figures.ipv4?.sent],
  ["failed IPv4", ({ figures }) => figures.ipv4?.failed],
  ["sent IPv6", ({ figures }) => figures.ipv6?.sent],
  ["failed IPv6", ({ figures }) => figures.ipv6?.failed],
  ["two masters", ({ figures }) => figures.splitBrainMs],
  ["IPv4/IPv6 split", ({ figures }) => figures.familiesSplitMs],
  ["moves", ({ figures }) => figures.vipMoves],
  ["served again", ({ servedAfter }) => servedAfter],
  ["recovery", ({ figures }) => figures.heal],
  ["client lag", ({ lag }) => lag],
];

/** Formats one Markdown row per fault, in the order of the runs. Each cell is min / median / max, with times in ms. */
export function formatFailoverTable(runs: readonly FaultRunResult[]): string {
  const head = ["fault", ...FAILOVER_TABLE_COLUMNS.map(([name]) => name), "recovered"];
  const lines = [...new Set(runs.map(({ fault }) => fault))].map((fault) => {
    const faultRuns = runs.filter((run) => run.fault === fault);
    const recovered = faultRuns.filter(({ problems }) => problems.length === 0).length;
    return [
      fault,
      ...FAILOVER_TABLE_COLUMNS.map(([, getValue]) => formatMinMedianMax(faultRuns.map(getValue))),
      `${recovered} of ${faultRuns.length}`,
    ];
  });
  return [head, head.map(() => "---"), ...lines].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}

function formatMinMedianMax(values: readonly (number | undefined)[]): string {
  const known = values.filter((value) => value !== undefined).sort((a, b) => a - b);
  if (known.length === 0) return "–";
  const [min, max] = [Math.round(known[0]!), Math.round(known.at(-1)!)];
  const median = Math.round(
    (known[Math.floor((known.length - 1) / 2)]! + known[Math.ceil((known.length - 1) / 2)]!) / 2,
  );
  return min === max ? String(min) : `${min} / ${median} / ${max}`;
}
