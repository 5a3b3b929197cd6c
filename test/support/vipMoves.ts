import assert from "node:assert/strict";
import type { RequestAttempt } from "../../commands/drill/traffic/gap.ts";
import { groupFailures } from "../../dev/harness/summarizeAttempts.ts";

/*
 * Load balancers on existing hosts have no relay (docs/existing-hosts.md), so requests that are in flight when a VIP moves
 * are reset. No other request may fail.
 */

/** A command that prints the journal entries in which the host became VRRP master. */
export const MASTER_TRANSITIONS_COMMAND =
  "journalctl --unit=keepalived --output=short-unix --no-pager | grep '(EXTERN) Entering MASTER STATE' || :";

/** Parses the output of {@link MASTER_TRANSITIONS_COMMAND} into milliseconds since the epoch. */
export function parseVipMoveTimes(journals: readonly string[]): number[] {
  return journals.flatMap((text) => [...text.matchAll(/^[\d.]+/gm)].map(([seconds]) => Number(seconds) * 1000));
}

/** How long clients may still send packets to the old master after the new one has logged its transition. */
const VIP_SETTLE_MS = 200;

/** Asserts that requests failed only because a VIP moved. @returns the number of such failures */
export function assertOnlyVipMoveResets(attempts: readonly RequestAttempt[], moves: Iterable<number>): number {
  const during = [...moves].filter((moment) => moment > attempts[0]!.at);
  assert.notEqual(during.length, 0, "the VIP must have moved during the measurement");
  const cut = attempts.filter((attempt) => wasResetByVipMove(attempt, during));
  const unexplained = groupFailures(attempts.filter((attempt) => !cut.includes(attempt)));
  assert.deepEqual(unexplained, [], `the VIP moved at ${during.join(", ")}: ${JSON.stringify(unexplained)}`);
  // At 20 short requests per second, a move can hit one request, or rarely two.
  assert.ok(cut.length <= during.length + 1, JSON.stringify(groupFailures(cut)));
  return cut.length;
}

function wasResetByVipMove(
  { at, sendDelayMs, milliseconds, error = "" }: RequestAttempt,
  moves: readonly number[],
): boolean {
  const began = at + sendDelayMs;
  return (
    /(^| )(ECONNRESET|EPIPE)$/.test(error) &&
    moves.some((moment) => moment > began - VIP_SETTLE_MS && moment < began + milliseconds + VIP_SETTLE_MS)
  );
}
