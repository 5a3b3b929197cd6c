import assert from "node:assert/strict";
import { test } from "node:test";
import { findLostWrites, findSplitBrainWrites } from "../../../support/split-brain/checker.ts";

const write = (server: string, timeline: number, sentAt: number, acknowledgedAt = sentAt + 0.1) => ({
  ...{ id: sentAt, server, timeline, sentAt, acknowledgedAt },
});
const FAILOVER = [write("a", 1, 1), write("a", 1, 2, 9), write("b", 2, 5), write("a", 3, 20)];

test("an acknowledged write that is not stored is lost", () => {
  assert.deepEqual(findLostWrites(FAILOVER, new Set([1, 5, 20, 21])), [FAILOVER[1]]);
});

test("a replaced server may answer late, but not acknowledge a new write", () => {
  assert.deepEqual(findSplitBrainWrites(FAILOVER), []);
  for (const stale of [write("a", 1, 6), write("c", 2, 6)])
    assert.deepEqual(findSplitBrainWrites([...FAILOVER, stale]), [stale]);
});
