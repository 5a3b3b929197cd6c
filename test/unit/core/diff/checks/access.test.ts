import assert from "node:assert/strict";
import { test } from "node:test";
import { isNewCluster, checkSshExposure } from "../../../../../core/diff/checks/access.ts";
import { createPlan } from "../../../../../core/plan/plan.ts";
import { dualStack, specOf } from "../../../../support/specs.ts";
import { stateOf } from "../../../../support/state.ts";
import { parseDeployedState } from "../../../../../core/state/parseState.ts";

test("ssh.allowedFrom must be set explicitly on OpenStack, even to allow all addresses", () => {
  const made = { source: "openstack" as const };
  for (const raw of [{}, { ssh: {} }, { ssh: { user: "ops" } }])
    assert.deepEqual(
      checkSshExposure(raw, made).map(({ path }) => path),
      ["ssh.allowedFrom"],
    );
  for (const allowedFrom of [["0.0.0.0/0", "::/0"], ["203.0.113.0/24"]])
    assert.deepEqual(checkSshExposure({ ssh: { allowedFrom } }, made), []);
  assert.deepEqual(checkSshExposure({}, { source: "existing" }), []);
});

test("a deployed stack that has lost its servers does not count as a new cluster", () => {
  const all = stateOf(createPlan(specOf(dualStack())));
  assert.ok(isNewCluster(parseDeployedState([])));
  assert.ok(!isNewCluster(parseDeployedState(all)));
  assert.ok(!isNewCluster(parseDeployedState(all.filter(({ type }) => type === "command:remote:Command"))));
});
