import assert from "node:assert/strict";
import { test } from "node:test";
import { planChecker } from "../../../../../../core/tiers/balancer/plan/checker.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { dualStack, specOf } from "../../../../../support/specs.ts";

function planWithStaging(perDatacenter: Record<string, number>) {
  const appServers = { app: { perDatacenter }, staging: { perDatacenter: { dc3: 1 } } };
  const services = { web: { http: 80, servers: "app" }, staging: { http: 81, servers: "staging" } };
  const plan = createPlan(specOf(dualStack({ appServers, services, certificates: {} })));
  const { backends, servers } = planChecker(plan, plan.loadBalancers[0]!)!;
  return { backends: backends.map(({ name }) => name).sort(), servers };
}

test("a group in one datacenter cannot draw the VIPs away from the database and the other groups", () => {
  assert.deepEqual(planWithStaging({ dc1: 1, dc2: 1 }).backends, ["database", "web"]);
});

test("if every group is in one datacenter, the checker watches them, and still pings each datacenter", () => {
  const { backends, servers } = planWithStaging({ dc3: 1 });
  assert.deepEqual(backends, ["database", "staging", "web"]);
  assert.equal(servers.length, 3);
});
