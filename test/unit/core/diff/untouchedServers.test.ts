import assert from "node:assert/strict";
import { test } from "node:test";
import { computeClusterChange } from "../../../../core/diff/change.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { createRolloutRecord } from "../../../../core/diff/rollout.ts";
import { fingerprintSecretFiles, listUntouchedServers } from "../../../../core/diff/untouchedServers.ts";
import { createPlan, listServers, type Plan } from "../../../../core/plan/plan.ts";
import { computeScriptsVersion } from "../../../../core/push/render/scripts.ts";
import { DerivedSecrets } from "../../../../core/secrets/derive.ts";
import { withTrigger } from "../../../../core/state/commandText.ts";
import { getUrnName, type StateResource } from "../../../../core/state/resources.ts";
import { compactRolloutRecord } from "../../../../core/state/rolloutRecord.ts";
import { ALL_SECRETS } from "../../../support/changes.ts";
import { SAMPLES } from "../../../support/samples.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";

const planWith = (app: object, keys = {}): Plan =>
  createPlan(specOf(dualStack({ appServers: { app, other: {} }, ...keys })));
const PLAN = planWith({});
const NEW_APP = planWith({ environment: { A: "b" } });
const ALL = listServers(PLAN).map(({ id }) => id);
const BALANCERS = ["lb-dc1", "lb-dc2", "lb-dc3"];

function read(state: StateResource[]) {
  const deployed = parseDeployedState(state);
  for (const step of Object.values(deployed.steps.scripts)) step.scriptVersion = computeScriptsVersion({});
  return deployed;
}

/** Returns the state after a run that saved its record, pushed to the `finished` servers, and then failed. */
function failRun(plan: Plan, state: StateResource[], finished: string[], { secrets = ALL_SECRETS, scripts = {} } = {}) {
  const before = read(state);
  const change = computeClusterChange(plan, before);
  const rollout = {
    ...compactRolloutRecord(createRolloutRecord(plan, change, before, SAMPLES), before),
    secretFiles: fingerprintSecretFiles(plan, secrets, DerivedSecrets.of(secrets, plan)),
  };
  rollout.untouched = listUntouchedServers(plan, change, before, rollout, { scripts, owners: {} });
  const pushed = stateOf(plan).flatMap((each): StateResource[] => {
    const id = finished.find((server) => getUrnName(each.urn) === `${server}-config`);
    if (id === undefined) return [];
    return [{ ...each, inputs: { ...each.inputs, create: withTrigger("push", change.pushTriggers.config[id]) } }];
  });
  const others = state.length > 0 ? state : stateOf(plan).filter(({ urn }) => !urn.endsWith("-config"));
  const cluster = { urn: "x::cluster", type: "ha-cluster:index:Cluster", outputs: { rollout } };
  return [...new Map([...others, ...pushed, cluster].map((each) => [each.urn, each])).values()];
}

const listPushedAgain = (state: StateResource[]): string[] =>
  Object.keys(computeClusterChange(PLAN, read(state)).pushTriggers.secrets).sort();

const BUILT = failRun(PLAN, [], ALL);

test("after a failed first deployment, only the unfinished server is pushed to again", () =>
  assert.deepEqual(listPushedAgain(failRun(PLAN, [], ALL.slice(1))), ALL.slice(0, 1)));

test("a retry skips the servers that the failed run finished or had nothing for", () => {
  assert.deepEqual(listPushedAgain(failRun(NEW_APP, BUILT, ["app-dc3-1"])), ["app-dc1-1", "app-dc2-1"]);
  const newLimit = planWith({}, { clients: { connections: 77 } });
  assert.deepEqual(listPushedAgain(failRun(newLimit, BUILT, ["lb-dc3"])), ["lb-dc1", "lb-dc2"]);
});

test("servers that may have got other secrets or scripts are pushed to again", () => {
  const secrets = { ...ALL_SECRETS, vrrpPassword: "another" };
  assert.deepEqual(listPushedAgain(failRun(PLAN, BUILT, [], { secrets })), BALANCERS);
  assert.deepEqual(listPushedAgain(failRun(PLAN, BUILT, [], { scripts: { "push.sh": "other" } })), ALL.toSorted());
});

test("a server stays due through further failed runs, until one of them reaches it", () => {
  const failed = failRun(NEW_APP, BUILT, []);
  assert.deepEqual(listPushedAgain(failRun(PLAN, failed, ["app-dc3-1"])), ["app-dc1-1", "app-dc2-1"]);
});
