import assert from "node:assert/strict";
import { test } from "node:test";
import type { RequestAttempt } from "../../../commands/drill/traffic/gap.ts";
import { assertOnlyVipMoveResets, parseVipMoveTimes } from "../../support/vipMoves.ts";

const START = 1_795_741_700_000;

function attempts(failures: Record<number, string>): RequestAttempt[] {
  return Array.from({ length: 200 }, (_, index) => {
    const error = failures[index];
    const what = { url: "https://203.0.113.241/", at: START + 50 * index, sendDelayMs: 0, milliseconds: 5 };
    return { ...what, ok: error === undefined, ...(error !== undefined && { error }) };
  });
}

test("VIP move times are parsed from keepalived's journal", () => {
  const line = "1795741703.045123 lb1 Keepalived_vrrp[12]: (EXTERN) Entering MASTER STATE\n";
  assert.deepEqual(
    parseVipMoveTimes([line, "", line + line]),
    [1795741703045.123, 1795741703045.123, 1795741703045.123],
  );
});

test("requests in flight during a VIP move may be reset", () => {
  const moves = [START - 500, START + 5000];
  assert.equal(assertOnlyVipMoveResets(attempts({}), moves), 0);
  for (const error of ["read ECONNRESET", "ECONNRESET", "write EPIPE"]) {
    assert.equal(assertOnlyVipMoveResets(attempts({ 100: error, 101: error }), moves), 2);
  }
});

test("timeouts, resets outside a VIP move, and too many resets fail the check", () => {
  const moves = [START + 5000];
  const reset = "read ECONNRESET";
  assert.throws(() => assertOnlyVipMoveResets(attempts({ 110: reset }), moves), /ECONNRESET/);
  assert.throws(() => assertOnlyVipMoveResets(attempts({ 90: reset }), moves), /ECONNRESET/);
  assert.throws(() => assertOnlyVipMoveResets(attempts({ 100: "no answer within 800 ms" }), moves), /no answer/);
  assert.throws(() => assertOnlyVipMoveResets(attempts({ 99: reset, 100: reset, 101: reset }), moves), /"count":3/);
  assert.throws(() => assertOnlyVipMoveResets(attempts({ 0: reset }), [START - 500]), /the VIP must have moved/);
});
