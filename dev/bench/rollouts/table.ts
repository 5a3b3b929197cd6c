import type { IpFamily } from "../../harness/cluster.ts";
import type { MeasuredRollout } from "../../harness/rollout.ts";
import { groupFailures, type TrafficSummary, summarizeAttempts } from "../../harness/summarizeAttempts.ts";

const PROTOCOL_COLUMNS = ["IPv4 HTTP", "IPv4 HTTPS", "IPv6 HTTP", "IPv6 HTTPS"] as const;

/**
 * The header of the Markdown table. Column "s" is the duration in seconds, and all other times are in milliseconds. The
 * protocol columns count failed requests out of all sent.
 */
export const ROLLOUT_TABLE_HEADER = [
  formatTableRow(
    "step",
    "s",
    ...PROTOCOL_COLUMNS,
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
  const summaries = summarizeTrafficByProtocol(rollout);
  const longest = Math.max(...[...summaries.values()].map((summary) => summary.longest));
  return formatTableRow(
    name,
    rollout.seconds.toFixed(0),
    ...PROTOCOL_COLUMNS.map((column) => {
      const summary = summaries.get(column);
      return summary === undefined ? "–" : `${summary.failed} of ${summary.sent}`;
    }),
    longest,
    all.slowest,
    all.retransmitted,
    rollout.vrrpHistory.handovers,
    rollout.vrrpHistory.splitBrainMs,
    Math.round(rollout.trafficGeneratorLagMs),
  );
}

/** Lists each kind of request failure and each VRRP state change, in chronological order. */
export function listRolloutEvents(name: string, rollout: MeasuredRollout): string[] {
  const { attempts, begin, vrrpHistory } = rollout;
  const failures = groupFailures(attempts).map(({ url, error, count, first, last }) => ({
    at: first,
    text: `${count} failed (${error}) over ${((last - first) / 1000).toFixed(2)} s, ${url}`,
  }));
  const transitions = vrrpHistory.transitions.map(({ at, name, state }) => ({ at, text: `${name} became ${state}` }));
  return [...failures, ...transitions]
    .sort((a, b) => a.at - b.at)
    .map(({ at, text }) => `- ${name}: at ${((at - begin) / 1000).toFixed(2)} s ${text}`);
}

function summarizeTrafficByProtocol({
  attempts,
}: MeasuredRollout): Map<(typeof PROTOCOL_COLUMNS)[number], TrafficSummary> {
  const found = new Map<(typeof PROTOCOL_COLUMNS)[number], TrafficSummary>();
  for (const column of PROTOCOL_COLUMNS) {
    const matching = attempts.filter(({ url }) => getProtocolColumnForUrl(url) === column);
    if (matching.length > 0) found.set(column, summarizeAttempts(matching));
  }
  return found;
}

function getProtocolColumnForUrl(url: string): (typeof PROTOCOL_COLUMNS)[number] {
  const { protocol, hostname } = new URL(url);
  const family: IpFamily = hostname.startsWith("[") ? "ipv6" : "ipv4";
  return `${family === "ipv4" ? "IPv4" : "IPv6"} ${protocol === "https:" ? "HTTPS" : "HTTP"}`;
}

function formatTableRow(...texts: (string | number)[]): string {
  return `| ${texts.join(" | ")} |`;
}
