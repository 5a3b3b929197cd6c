import assert from "node:assert/strict";
import { test } from "node:test";
import type { RequestAttempt } from "../../../../commands/drill/traffic/gap.ts";
import { groupFailures, summarizeAttempts } from "../../../../dev/harness/summarizeAttempts.ts";

function attempt(at: number, milliseconds: number, error?: string): RequestAttempt {
  return {
    url: "http://192.0.2.1/",
    at,
    sendDelayMs: 0,
    milliseconds,
    ok: error === undefined,
    ...(error ? { error } : {}),
  };
}

test("a response delayed by a retransmission counts as retransmitted, not as failed", () => {
  const attempts = [attempt(0, 5), attempt(10, 1005), attempt(20, 3000, "read ECONNRESET"), attempt(30, 7)];
  assert.deepEqual(summarizeAttempts(attempts), { sent: 4, failed: 1, longest: 20, slowest: 1005, retransmitted: 1 });
});

test("groups failures by message, and starts a new group after a pause of one second", () => {
  const [reset, refused] = ["read ECONNRESET", "connect ECONNREFUSED"];
  const attempts = [attempt(0, 1, reset), attempt(10, 1, reset), attempt(20, 1, refused), attempt(1500, 1, reset)];
  assert.deepEqual(
    groupFailures(attempts).map(({ error, count, first, last }) => [error, count, first, last]),
    [
      [reset, 2, 0, 10],
      [refused, 1, 20, 20],
      [reset, 1, 1500, 1500],
    ],
  );
});
