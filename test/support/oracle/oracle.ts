import assert from "node:assert/strict";
import type { Spec } from "../../../core/config/spec.ts";
import { createPlan, type Plan } from "../../../core/plan/plan.ts";
import { assertFirewall } from "./firewall.ts";
import { assertDatabaseCluster, assertHaproxy } from "./haproxy.ts";
import { assertRenderedFiles } from "./renderedFiles.ts";
import { assertTimers } from "./timers.ts";
import { assertVrrp } from "./vrrp.ts";

/**
 * Asserts that a plan does what its stack file asks for, and that the rendered files do what the plan says. A failure
 * is a bug in ha-cluster: whatever a user can get wrong needs a check in the product instead.
 */
export function assertPlanFollowsSpec(spec: Spec, plan: Plan = createPlan(spec)): void {
  for (const key of ["external", "internal", "vips"] as const) assert.deepEqual(plan[key], spec[key]);
  assertVrrp(spec, plan);
  assertHaproxy(spec, plan);
  assertDatabaseCluster(spec, plan);
  assertFirewall(spec, plan);
  plan.loadBalancers.forEach(assertTimers);
  assertRenderedFiles(plan);
}
