import assert from "node:assert/strict";
import { test } from "node:test";
import { computeClusterChange } from "../../../../core/diff/change.ts";
import type { Deployed } from "../../../../core/state/deployed.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { createRolloutRecord } from "../../../../core/diff/rollout.ts";
import { listUntouchedServers } from "../../../../core/diff/untouchedServers.ts";
import { createPlan, listServers, type Plan } from "../../../../core/plan/plan.ts";
import { computeScriptsVersion } from "../../../../core/push/render/scripts.ts";
import { SAMPLES } from "../../../support/samples.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";
import type { RolloutRecord } from "../../../../core/state/rolloutRecord.ts";

const PLAN = createPlan(specOf(dualStack()));
const ALL = listServers(PLAN).map(({ id }) => id);
const NEW_APP = createPlan(specOf(dualStack({ appServers: { app: { environment: { A: "b" } } } })));

/** Returns the state after a run that saved its record and then failed. */
function failRun(plan: Plan, before: Deployed, changes: Partial<RolloutRecord> = {}, scripts = {}): Deployed {
  const change = computeClusterChange(plan, before);
  const rollout = { ...createRolloutRecord(plan, change, before, SAMPLES), ...changes };
  rollout.untouched = listUntouchedServers(plan, change, before, rollout, { scripts, owners: {} });
  const cluster = { urn: "x::cluster", type: "ha-cluster:index:Cluster", outputs: { rollout } };
  const state = stateOf(PLAN).filter(({ urn }) => !urn.endsWith("app-dc3-1-config"));
  const deployed = parseDeployedState([...state, cluster]);
  for (const step of Object.values(deployed.steps.scripts)) step.scriptVersion = computeScriptsVersion({});
  return deployed;
}

const listPushedAgain = (state: Deployed): string[] =>
  Object.keys(computeClusterChange(PLAN, state).pushTriggers.secrets);

const FIRST = failRun(PLAN, parseDeployedState([]));

test("after a failed first deployment, only the unfinished server is pushed to again", () =>
  assert.deepEqual(listPushedAgain(FIRST), ["app-dc3-1"]));

test("after a failed change to the application, only application servers are pushed to again", () =>
  assert.deepEqual(listPushedAgain(failRun(NEW_APP, FIRST)).sort(), ["app-dc1-1", "app-dc2-1", "app-dc3-1"]));

test("a failed run that may have changed other servers is repeated everywhere, until a run completes", () => {
  for (const state of [
    failRun(createPlan(specOf(dualStack({ services: { web: { http: 81 } } }))), FIRST),
    failRun(NEW_APP, FIRST, { secrets: { root: "other", environments: {} } }),
    failRun(NEW_APP, FIRST, { certificates: { brought: ["other"] } }),
    failRun(NEW_APP, FIRST, {}, { "push.sh": "other" }),
  ]) {
    assert.deepEqual(listPushedAgain(state), ALL);
    assert.deepEqual(listPushedAgain(failRun(NEW_APP, state)), ALL);
  }
});
