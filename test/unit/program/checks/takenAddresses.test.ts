import assert from "node:assert/strict";
import { before, test } from "node:test";
import { warnAllocationPoolOverlap } from "../../../../program/checks/takenAddresses.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { cloud, installCloudMocks, problemPaths } from "../../../support/mockCloud.ts";
import { fc } from "../../../support/randomCases.ts";
import { dualStack, specOf } from "../../../support/specs.ts";

before(installCloudMocks);

const planned = createPlan(specOf(dualStack()));

test("a VIP range that overlaps an allocation pool causes a warning", () => {
  const edge = fc.constantFrom(2, 95, 96, 111, 112, 254);
  return fc.assert(
    fc.property(edge, edge, async (a, b) => {
      const pool = Array.from({ length: Math.abs(a - b) + 1 }, (_, index) => Math.min(a, b) + index);
      cloud.pools = { "203.0.113.0/24": [{ start: `203.0.113.${pool[0]!}`, end: `203.0.113.${pool.at(-1)!}` }] };
      assert.deepEqual(
        problemPaths(await warnAllocationPoolOverlap(planned)),
        pool.some((host) => host >= 96 && host <= 111) ? ["external.vipRanges"] : [],
      );
    }),
  );
});

test("the warning for an IPv6 range names both the range and the allocation pool", async () => {
  cloud.pools = { "2001:db8:45::/48": [{ start: "2001:db8:45::2", end: "2001:db8:45:ffff::" }] };
  const [warning, ...others] = await warnAllocationPoolOverlap(planned);
  assert.match(warning!.cause, /^2001:db8:45:67bb::\/64 overlaps .* 2001:db8:45::2-2001:db8:45:ffff::/);
  assert.deepEqual(others, []);
});
