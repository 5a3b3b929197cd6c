import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../../../clients/lab/paths";
import { createPlan } from "../../../../core/plan/plan";
import { renderHaproxy } from "../../../../core/render/haproxy";
import { dualStack, specOf } from "../../../support/specs";

function fallSeconds(healthCheck: object): number {
  const { haproxy } = createPlan(specOf(dualStack({ services: { web: { http: 80, healthCheck } } }))).loadBalancers[0]!;
  const script = `. ${join(ROOT, "core/scripts/balancer/haproxy.sh")}; haproxy_seconds_to_mark_down`;
  return Number(execFileSync("sh", ["-c", script], { input: renderHaproxy(haproxy), encoding: "utf8" }));
}

test("a push waits long enough for a new health check to mark servers as down", () => {
  assert.equal(fallSeconds({}), 2 * (1 + 4) + 1);
  assert.equal(fallSeconds({ interval: 5, timeout: 10, fall: 3 }), 3 * (5 + 10) + 1);
});
