import assert from "node:assert/strict";
import { test } from "node:test";
import {
  computePushTrigger,
  includesPushEvent,
  rerunReasonAfterInterruption,
} from "../../../../core/state/pushTriggers.ts";
import { fc } from "../../../support/randomCases.ts";

const EVENTS = ["leaves", "leaves, again", "port 8080 to 9090", "port 8080 to 909", "m1.small to m1.large"];

test("a trigger names exactly its events, and differs from the previous one", async () => {
  await fc.assert(
    fc.property(fc.subarray(EVENTS, { minLength: 1 }), fc.nat(20), fc.boolean(), (events, number, isComplete) => {
      const first = computePushTrigger(undefined, events, true, { number, isComplete });
      const repeated = computePushTrigger(first, events, true, { number, isComplete });
      assert.notEqual(repeated, first);
      for (const trigger of [first, repeated]) {
        assert.deepEqual(
          EVENTS.filter((event) => includesPushEvent(trigger, event)),
          events,
        );
        assert.equal(includesPushEvent(trigger, rerunReasonAfterInterruption(number)), !isComplete);
      }
    }),
  );
});
