import { type Attempt, type Gap, gapOf, RETRANSMITTED } from "./gap";

/** Request statistics for one or more targets. Times are in milliseconds. */
export interface Summary extends Gap {
  /** The duration of the slowest successful request. */
  slowest: number;
  /** The number of successful requests that were slow enough to imply a TCP retransmission. */
  retransmitted: number;
}

export function summaryOf(attempts: readonly Attempt[]): Summary {
  const durations = attempts.filter(({ ok }) => ok).map(({ milliseconds }) => milliseconds);
  return {
    ...gapOf(attempts),
    slowest: Math.round(durations.reduce((worst, each) => Math.max(worst, each), 0)),
    retransmitted: durations.filter((each) => each > RETRANSMITTED).length,
  };
}

/** A series of failures with the same URL and error, each within a second of the previous one. */
export interface Failure {
  url: string;
  error: string;
  count: number;
  /** When the first request was due, in Unix milliseconds. */
  first: number;
  last: number;
}

/** Groups failed attempts into series. The attempts must be sorted by due time. */
export function failuresOf(attempts: readonly Attempt[]): Failure[] {
  const failures: Failure[] = [];
  for (const { url, at, ok, error = "" } of attempts) {
    if (ok) continue;
    const series = failures.findLast((each) => each.url === url && each.error === error && at - each.last < 1000);
    if (series === undefined) failures.push({ url, error, count: 1, first: at, last: at });
    else Object.assign(series, { count: series.count + 1, last: at });
  }
  return failures;
}
