import assert from "node:assert/strict";
import { test } from "node:test";
import { createPlan } from "../../../../core/plan/plan.ts";
import { planServerGroups } from "../../../../core/plan/serverGroups.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { minimalStoreConfig } from "../../../support/vendors.ts";

function describeGroups(zone: { availabilityZone?: string }): string[] {
  const stack = dualStack({
    datacenters: { dc1: zone, dc2: zone, dc3: { ...zone, witness: true } },
    acceptSharedZone: true,
    stores: { redis: {}, mongodb: minimalStoreConfig("mongodb") },
    storage: { size: 10 },
  });
  const groups = planServerGroups(createPlan(specOf(stack)));
  return groups.map(({ name, policy, members }) => `${name} ${policy} ${members.length}`);
}

test("in a shared zone, every quorum has its own group with strict anti-affinity", () => {
  assert.deepEqual(describeGroups({ availabilityZone: "nova" }), [
    "load-balancer anti-affinity 2",
    "database anti-affinity 3",
    "store-redis anti-affinity 3",
    "store-mongodb anti-affinity 3",
    "storage anti-affinity 3",
    "app-server soft-anti-affinity 2",
  ]);
});

test("in separate zones, there is one group per role and none for the witness", () => {
  assert.deepEqual(describeGroups({}), [
    "load-balancer anti-affinity 2",
    "database anti-affinity 2",
    "store soft-anti-affinity 6",
    "storage soft-anti-affinity 3",
    "app-server soft-anti-affinity 2",
  ]);
});
