import assert from "node:assert/strict";
import { test } from "node:test";
import type { PulumiTargets } from "../../../../core/base/urnPatterns.ts";
import { computeClusterChange } from "../../../../core/diff/change.ts";
import { renderConfigTextByServer } from "../../../../core/diff/files.ts";
import { checkPartialUpdate, limitRolloutRecord, selectTargetedServers } from "../../../../core/diff/partialUpdate.ts";
import { createRolloutRecord } from "../../../../core/diff/rollout.ts";
import { createPlan, type Plan } from "../../../../core/plan/plan.ts";
import { computeScriptsVersion } from "../../../../core/push/render/scripts.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { CLUSTER_TYPE } from "../../../../core/state/resources.ts";
import { SAMPLES } from "../../../support/samples.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";

const planWith = (app: object, web = {}, keys = {}): Plan =>
  createPlan(
    specOf(
      dualStack({ appServers: { app, blog: {} }, services: { web: { http: 80, servers: "app", ...web } }, ...keys }),
    ),
  );
const DEPLOYED = parseDeployedState(stateOf(planWith({})));
DEPLOYED.componentUrns[CLUSTER_TYPE] = `urn:pulumi:dev::ha-cluster::${CLUSTER_TYPE}::cluster`;
for (const step of Object.values(DEPLOYED.steps.scripts)) step.scriptVersion = computeScriptsVersion({});

const select = (targets: Partial<PulumiTargets>, plan = planWith({})) =>
  selectTargetedServers(
    { replaced: [], included: [], excluded: [], withDependents: false, ...targets },
    plan,
    DEPLOYED,
  );
const APP = select({ included: ["**::app-dc*"] }).partial!;

test("--target selects whole application servers, or none if it names other resources", () => {
  assert.deepEqual(APP.servers, ["app-dc1-1", "app-dc2-1", "app-dc3-1"]);
  assert.deepEqual(select({ included: ["**::dns", "**Port::lb-dc1-internal"] }).partial!.servers, []);
  const withNewServers = select({ included: ["**::app-dc1-2*"] }, planWith({ perDatacenter: 2 }));
  assert.deepEqual(withNewServers.partial!.servers, ["app-dc1-2"]);
  for (const targets of [{}, { included: ["**"] }, { excluded: ["**::dns"] }])
    assert.deepEqual(select(targets), { problems: [] });
});

test("any other part of the cluster is refused", () => {
  for (const targets of [
    { included: ["**::lb-dc1*"] },
    { included: ["**::app-dc1-1-config"] },
    { included: ["**::app-dc*"], withDependents: true },
    { excluded: ["**::blog-*"] },
  ])
    assert.equal(select(targets).problems.length, 1, JSON.stringify(targets));
});

test("a group is refused if its change needs one of other servers", () => {
  const isRefused = (plan: Plan, scripts = {}): boolean => {
    const files = { bundles: renderConfigTextByServer(plan, SAMPLES), scripts: { scripts, owners: {} } };
    return checkPartialUpdate(APP, plan, computeClusterChange(plan, DEPLOYED), DEPLOYED, files).length > 0;
  };
  assert.equal(isRefused(planWith({ environment: { A: "b" } }, {}, { clients: { connections: 77 } })), false);
  for (const app of [{ perDatacenter: 2 }, { port: 9000 }, { database: "own" }, { flavor: "m1.large" }])
    assert.ok(isRefused(planWith(app)), JSON.stringify(app));
  assert.ok(isRefused(planWith({ perDatacenter: { dc1: 1, dc2: 1, dc3: 0 } })));
  assert.ok(isRefused(planWith({}, { healthCheck: { path: "/up" } })));
  assert.ok(isRefused(planWith({ uses: ["redis"] }, {}, { stores: { redis: {} } })));
  assert.ok(isRefused(planWith({}), { "push.sh": "other" }));
});

test("the record keeps the other servers' changes pending, and those of an earlier failure", () => {
  const plan = planWith({ environment: { A: "b" } }, { http: 81 });
  const whole = createRolloutRecord(plan, computeClusterChange(plan, DEPLOYED), DEPLOYED, SAMPLES);
  const { record, completes } = limitRolloutRecord(whole, APP, plan, DEPLOYED);
  assert.deepEqual([record.steps.map(({ id }) => id).sort(), record.served, completes], [APP.servers, undefined, true]);

  const failed = { ...DEPLOYED, rollout: { ...DEPLOYED.rollout, isComplete: false, settled: ["lb-dc1"] } };
  const next = limitRolloutRecord(whole, APP, plan, failed);
  assert.deepEqual([next.record.untouched, next.completes], [["lb-dc1"], false]);
});
