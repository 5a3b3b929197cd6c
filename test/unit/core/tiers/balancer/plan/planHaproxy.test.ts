import assert from "node:assert/strict";
import { test } from "node:test";
import { validateAndPlan } from "../../../../../../core/plan/load.ts";
import { dualStack } from "../../../../../support/specs.ts";

test("the client timeout covers the wait in a server's queue", () => {
  for (const [timeouts, expected] of [
    [{ queue: 20 }, 80],
    [{ server: 900, queue: 120 }, 1020],
  ] as const) {
    const { plan, problems } = validateAndPlan(
      dualStack({ services: { web: { http: 80, timeouts } } }),
      "dev",
      new Date(),
    );
    assert.deepEqual(problems, []);
    assert.equal(plan!.loadBalancers[0]!.haproxy.frontends[0]!.clientTimeout, expected);
  }
});
