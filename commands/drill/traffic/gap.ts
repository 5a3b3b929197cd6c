/** The result of one test request, sent over a new connection. */
export interface RequestAttempt {
  url: string;
  /** When the request was due, in Unix milliseconds. An overloaded client may send it later. */
  at: number;
  /** How many milliseconds late the client sent the request. The cluster never causes this delay. */
  sendDelayMs: number;
  /** The time from sending the request until the response was complete or the request failed. */
  milliseconds: number;
  ok: boolean;
  /** A short reason for the failure, such as `read ECONNRESET`, `status 503` or `no answer within 800 ms`. */
  error?: string;
}

export interface OutageStatistics {
  sent: number;
  failed: number;
  /**
   * The longest time between the starts of two consecutive successful requests, in milliseconds. An outage that never
   * ends is measured up to the last request.
   */
  longest: number;
}

export function measureOutage(attempts: readonly RequestAttempt[]): OutageStatistics {
  const sorted = attempts.toSorted((a, b) => a.at - b.at);
  let gapStart = (sorted.find(({ ok }) => ok) ?? sorted[0])?.at ?? 0;
  let longest = 0;
  for (const { at, ok } of sorted) {
    longest = Math.max(longest, at - gapStart);
    if (ok) gapStart = at;
  }
  return { sent: attempts.length, failed: attempts.filter(({ ok }) => !ok).length, longest: Math.round(longest) };
}
