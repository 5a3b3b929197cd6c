import { type RequestAttempt, type OutageStatistics, measureOutage } from "../../commands/drill/traffic/gap.ts";

/**
 * A request slower than this many milliseconds hit an outage, even if it succeeded: TCP retransmits a lost SYN after 1
 * s (RFC 6298).
 */
const RETRANSMISSION_THRESHOLD_MS = 900;

/** Request statistics for one or more targets. Times are in milliseconds. */
export interface TrafficSummary extends OutageStatistics {
  /** The duration of the slowest successful request. */
  slowest: number;
  /** The number of successful requests that were slow enough to imply a TCP retransmission. */
  retransmitted: number;
}

export function summarizeAttempts(attempts: readonly RequestAttempt[]): TrafficSummary {
  const durations = attempts.filter(({ ok }) => ok).map(({ milliseconds }) => milliseconds);
  return {
    ...measureOutage(attempts),
    slowest: Math.round(durations.reduce((worst, each) => Math.max(worst, each), 0)),
    retransmitted: durations.filter((each) => each > RETRANSMISSION_THRESHOLD_MS).length,
  };
}

/** A series of failures with the same URL and error, each within a second of the previous one. */
export interface FailureSeries {
  url: string;
  error: string;
  count: number;
  /** When the first failed request of the series was scheduled, in Unix milliseconds. */
  first: number;
  last: number;
}

/** Groups repeated request failures by URL and error. The requests must be sorted by scheduled time. */
export function groupFailures(attempts: readonly RequestAttempt[]): FailureSeries[] {
  const failures: FailureSeries[] = [];
  for (const { url, at, ok, error = "" } of attempts) {
    if (ok) continue;
    const series = failures.findLast((each) => each.url === url && each.error === error && at - each.last < 1000);
    if (series === undefined) failures.push({ url, error, count: 1, first: at, last: at });
    else Object.assign(series, { count: series.count + 1, last: at });
  }
  return failures;
}
