import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { type CloudFacts, computeClusterChange, NO_CLOUD_FACTS } from "../../../../core/diff/change.ts";
import { checkZoneChanges } from "../../../../core/diff/checks/zones.ts";
import { renderConfigTextByServer } from "../../../../core/diff/files.ts";
import { createRolloutRecord } from "../../../../core/diff/rollout.ts";
import { summarizeDiff } from "../../../../core/diff/summarizeDiff.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { CLUSTER_TYPE, PROTECTION_TYPE, type StateResource } from "../../../../core/state/resources.ts";
import { replacedServerIds, stackWithZones } from "../../../support/replacements.ts";
import { SAMPLES } from "../../../support/samples.ts";
import { dualStack, type RawStack, specOf, stackOnExistingHosts } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";

const SERVERS = stateOf(createPlan(specOf(dualStack())));
const NEW_BUILD: CloudFacts = { images: { "debian-12": "id-of-a-newer-build" }, zones: {} };
const listed = (changes: RawStack = {}): RawStack => dualStack({ mayReplace: ["db-dc1"], ...changes });
const DESTROYABLE = dualStack({ customer: "acme", mayDestroy: "acme" });

/** The components that record a run, which was interrupted unless `ended` is its number. */
function recordRun(rollout: object, ended: number, protect = true): StateResource[] {
  return [
    { urn: `urn:pulumi:dev::p::${CLUSTER_TYPE}::cluster`, type: CLUSTER_TYPE, outputs: { rollout } },
    { urn: `urn:pulumi:dev::p::${PROTECTION_TYPE}::p`, type: PROTECTION_TYPE, outputs: { rollout: ended }, protect },
  ];
}

/** Plans a `pulumi up` after the recorded run. The servers always stay as they were first built. */
function up(file: RawStack, last: StateResource[] = [], cloud = NO_CLOUD_FACTS, servers = SERVERS) {
  const spec = specOf(file);
  const [plan, deployed] = [createPlan(spec), parseDeployedState([...servers, ...last])];
  const change = computeClusterChange(plan, deployed, { ...spec, mayRepair: [] }, cloud);
  const record = createRolloutRecord(plan, change, deployed, SAMPLES);
  return {
    change,
    replaced: replacedServerIds(change),
    mayDestroy: change.permissions.valid.mayDestroy,
    summary: summarizeDiff(change, deployed, renderConfigTextByServer(plan, SAMPLES)).join("\n"),
    completed: recordRun(record, record.number),
    interrupted: recordRun(record, record.number - 1),
  };
}

describe("mayReplace", () => {
  const { completed } = up(listed());

  test("a forgotten entry covers no later image, build, root disk or zone, also after a failed run", () => {
    for (const last of [completed, up(listed(), completed).completed, up(listed(), completed).interrupted]) {
      assert.deepEqual(up(listed({ image: "next" }), last).replaced, []);
      assert.deepEqual(up(listed({ database: { bootVolume: { size: 20 } } }), last).replaced, []);
      const { replaced, summary } = up(listed(), last, NEW_BUILD);
      assert.deepEqual(replaced, []);
      assert.match(summary, /mayReplace: the permission for db-dc1 has expired/);
      const cloud = { images: {}, zones: { "db-dc1": "dc1" } };
      const [problem] = checkZoneChanges(up(stackWithZones({ dc1: "dc4" }, ["db-dc1"]), last, cloud).change, cloud);
      assert.match(problem!.hint, /without the expired `mayReplace`/);
    }
  });

  test("a new entry counts, and does not renew the others", () => {
    assert.deepEqual(up(dualStack({ mayReplace: ["db-dc1", "db-dc2"] }), completed, NEW_BUILD).replaced, ["db-dc2"]);
  });

  test("an entry counts again after a run without it", () => {
    assert.deepEqual(up(listed(), up(dualStack(), completed).completed, NEW_BUILD).replaced, ["db-dc1"]);
  });

  test("an entry lasts through interrupted runs", () => {
    const first = up(listed(), [], NEW_BUILD);
    const second = up(listed(), first.interrupted, NEW_BUILD);
    assert.deepEqual([second.replaced, up(listed(), second.interrupted, NEW_BUILD).replaced], [["db-dc1"], ["db-dc1"]]);
  });

  test("an entry lasts while its replacement is postponed", () => {
    const unfinished = SERVERS.filter(({ urn }) => !urn.endsWith("::lb-dc3-config"));
    const first = up(listed(), [], NEW_BUILD, unfinished);
    assert.deepEqual([first.replaced, up(listed(), first.completed, NEW_BUILD).replaced], [[], ["db-dc1"]]);
  });
});

test("mayDestroy lasts for one completed run, and counts again after a run without it", () => {
  const first = up(DESTROYABLE);
  const second = up(DESTROYABLE, first.completed);
  assert.deepEqual([first.mayDestroy, up(DESTROYABLE, first.interrupted).mayDestroy], [true, true]);
  assert.deepEqual([second.mayDestroy, up(DESTROYABLE, second.completed).mayDestroy], [false, false]);
  assert.equal(up(DESTROYABLE, up(dualStack(), second.completed).completed).mayDestroy, true);
});

describe("after a run of 0.3.0, which recorded no permissions", () => {
  const record = { number: 4, left: {}, steps: [], made: [] };

  test("an entry of mayReplace covers an edit or an interrupted run, but no new build of the image", () => {
    assert.deepEqual(up(listed({ image: "next" }), recordRun(record, 4)).replaced, ["db-dc1"]);
    assert.deepEqual(up(listed(), recordRun(record, 3), NEW_BUILD).replaced, ["db-dc1"]);
    const upgrade = up(listed(), recordRun(record, 4), NEW_BUILD);
    assert.deepEqual([upgrade.replaced, up(listed(), upgrade.interrupted, NEW_BUILD).replaced], [[], []]);
  });

  test("mayDestroy counts only if it is new", () => {
    assert.equal(up(DESTROYABLE, recordRun(record, 4)).mayDestroy, true);
    assert.equal(up(DESTROYABLE, recordRun(record, 4, false)).mayDestroy, false);
    const hosts = stackOnExistingHosts("debian-12", { customer: "acme", mayDestroy: "acme" });
    assert.equal(up(hosts, recordRun(record, 4, false), NO_CLOUD_FACTS, []).mayDestroy, true);
  });
});
