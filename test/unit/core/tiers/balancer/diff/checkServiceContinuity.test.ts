import assert from "node:assert/strict";
import { test } from "node:test";
import { computeClusterChange } from "../../../../../../core/diff/change.ts";
import { checkServiceContinuity } from "../../../../../../core/tiers/balancer/diff/checkServiceContinuity.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { ACCEPTED_QUORUM_RISK, findChangeProblems, testRefusedChange } from "../../../../../support/changes.ts";
import { dualStack, type RawStack, specOf } from "../../../../../support/specs.ts";
import { stateOf } from "../../../../../support/state.ts";
import { parseDeployedState } from "../../../../../../core/state/parseState.ts";

const withServers = (perDatacenter: unknown, changes: RawStack = {}): RawStack =>
  dualStack({ appServers: { app: { perDatacenter } }, ...changes });

test("a group can shrink to one server, and grow again", () => {
  assert.deepEqual(findChangeProblems({ before: withServers(1), now: withServers({ dc2: 1 }) }), []);
  assert.deepEqual(findChangeProblems({ before: withServers({ dc2: 1 }), now: withServers(1) }), []);
});

testRefusedChange(
  "refuses to move all servers of a group in one run",
  { before: withServers({ dc1: 1 }), now: withServers({ dc2: 1 }) },
  "appServers.app.perDatacenter",
  /keeps none of the group's servers \(`app-dc1-1`\)/,
  /first add the new servers/,
);

test("a group can move in one run if its datacenter is lost", () => {
  const deployed = parseDeployedState(stateOf(createPlan(specOf(withServers({ dc3: 1 })))));
  const remaining = { datacenters: { dc1: {}, dc2: {} }, quorumRisk: ACCEPTED_QUORUM_RISK };
  const plan = createPlan(specOf(withServers({ dc1: 1 }, remaining)));
  const check = (lostServers: string[]) =>
    checkServiceContinuity(
      plan,
      deployed,
      computeClusterChange(plan, deployed, { mayDelete: [], mayReplace: [], mayRepair: [], lostServers }),
    );
  assert.equal(check([]).length, 1);
  assert.deepEqual(check(["lb-dc3", "db-dc3"]), []);
});
