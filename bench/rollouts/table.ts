import type { IpFamily } from "../../harness/cluster";
import type { MeasuredRollout } from "../../harness/rollout";
import { groupFailures, type TrafficSummary, summarizeAttempts } from "../../operations/traffic/summary";

const COLUMNS = ["IPv4 HTTP", "IPv4 HTTPS", "IPv6 HTTP", "IPv6 HTTPS"] as const;

/**
 * The header of the Markdown table. Column "s" is the duration in seconds, and all other times are in milliseconds. The
 * protocol columns count failed requests out of all sent.
 */
export const TABLE_HEAD = [
  formatTableRow(
    "step",
    "s",
    ...COLUMNS,
    "longest gap",
    "slowest",
    "> 900 ms",
    "handovers",
    "two masters",
    "client lag",
  ),
  formatTableRow("---", ...Array<string>(11).fill("---:")),
].join("\n");

export function formatRolloutRow(name: string, rollout: MeasuredRollout): string {
  const all = summarizeAttempts(rollout.attempts);
  const summaries = summarizeByColumn(rollout);
  const longest = Math.max(...[...summaries.values()].map((summary) => summary.longest));
  return formatTableRow(
    name,
    rollout.seconds.toFixed(0),
    ...COLUMNS.map((column) => {
      const summary = summaries.get(column);
      return summary === undefined ? "–" : `${summary.failed} of ${summary.sent}`;
    }),
    longest,
    all.slowest,
    all.retransmitted,
    rollout.mastership.handovers,
    rollout.mastership.splitBrainMs,
    Math.round(rollout.lag),
  );
}

/** Lists each kind of request failure and each VRRP state change, in chronological order. */
export function listRolloutEvents(name: string, rollout: MeasuredRollout): string[] {
  const { attempts, begin, mastership } = rollout;
  const failures = groupFailures(attempts).map(({ url, error, count, first, last }) => ({
    at: first,
    text: `${count} failed (${error}) over ${((last - first) / 1000).toFixed(2)} s, ${url}`,
  }));
  const transitions = mastership.transitions.map(({ at, name, state }) => ({ at, text: `${name} became ${state}` }));
  return [...failures, ...transitions]
    .sort((a, b) => a.at - b.at)
    .map(({ at, text }) => `- ${name}: at ${((at - begin) / 1000).toFixed(2)} s ${text}`);
}

function summarizeByColumn({ attempts }: MeasuredRollout): Map<(typeof COLUMNS)[number], TrafficSummary> {
  const found = new Map<(typeof COLUMNS)[number], TrafficSummary>();
  for (const column of COLUMNS) {
    const matching = attempts.filter(({ url }) => columnOf(url) === column);
    if (matching.length > 0) found.set(column, summarizeAttempts(matching));
  }
  return found;
}

function columnOf(url: string): (typeof COLUMNS)[number] {
  const { protocol, hostname } = new URL(url);
  const family: IpFamily = hostname.startsWith("[") ? "ipv6" : "ipv4";
  return `${family === "ipv4" ? "IPv4" : "IPv6"} ${protocol === "https:" ? "HTTPS" : "HTTP"}`;
}

function formatTableRow(...texts: (string | number)[]): string {
  return `| ${texts.join(" | ")} |`;
}
