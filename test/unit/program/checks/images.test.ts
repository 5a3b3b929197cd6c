import assert from "node:assert/strict";
import { before, test } from "node:test";
import { computeClusterChange, NO_OPERATOR_OVERRIDES } from "../../../../core/diff/change.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { warnIrreversibleUpgrade } from "../../../../program/checks/images.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import {
  BOOKWORM,
  setMockImages,
  installCloudMocks,
  problemPaths,
  findCloudProblems,
  defaultClusterState,
  TRIXIE,
} from "../../../support/mockCloud.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";
import { minimalStoreConfig } from "../../../support/vendors.ts";
import type { StateResource } from "../../../../core/state/resources.ts";

before(installCloudMocks);

const ALL = ["db-dc1", "db-dc2", "db-dc3"];

const upgraded = (ids: readonly string[]): StateResource[] =>
  defaultClusterState().map((each) =>
    ids.some((id) => each.urn.endsWith(`:Instance::${id}`))
      ? { ...each, outputs: { ...each.outputs, imageId: "id-of-next" } }
      : each,
  );

test("a lost database can be recreated at any stage of an OS upgrade, but never older than a peer, nor as the first upgrade without mayReplace", async () => {
  setMockImages({ ...BOOKWORM, os_version: "12.7" }, { ...TRIXIE, os_version: "13.1" });
  for (const newer of [[], ["db-dc3"], ["db-dc1", "db-dc3"]])
    for (const mayReplace of [[], ["db-dc2"]]) {
      const lost = upgraded(newer).filter(({ urn }) => !/::db-dc2(-config|-scripts)?$/.test(urn));
      const isMade = async (image: string) =>
        (await findCloudProblems({ database: { image }, mayReplace }, lost)).length === 0;
      assert.deepEqual(
        [await isMade("debian-12"), await isMade("next")],
        [newer.length === 0, newer.length + mayReplace.length > 0],
        JSON.stringify({ newer, mayReplace }),
      );
    }
});

test("Galera can upgrade to Debian 13 but not downgrade once two nodes have", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  assert.deepEqual(await findCloudProblems({ image: "next", mayReplace: ALL }), []);
  assert.deepEqual(problemPaths(await findCloudProblems({ mayReplace: ALL }, upgraded(ALL.slice(1)))), [
    "database.image",
  ]);
});

test("a store that has no upgrade keeps its Debian release", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  const keys = { stores: { elasticsearch: minimalStoreConfig("elasticsearch") } };
  const state = stateOf(createPlan(specOf(dualStack(keys))));
  const problems = await findCloudProblems({ ...keys, image: "next", mayReplace: ["elasticsearch-dc3"] }, state);
  assert.deepEqual(problemPaths(problems), ["stores.elasticsearch.image"]);
});

test("an OS upgrade warns that it is irreversible, and a newer image of the same release does not", async () => {
  const planned = createPlan(specOf(dualStack({ image: "next" })));
  const change = computeClusterChange(planned, parseDeployedState(defaultClusterState()), {
    ...NO_OPERATOR_OVERRIDES,
    mayReplace: ALL,
  });
  setMockImages(BOOKWORM, TRIXIE);
  assert.match(
    (await warnIrreversibleUpgrade(planned, change))[0]!.cause,
    /^next has a newer MariaDB\. .* the only way to roll back is to restore a backup$/,
  );
  for (const release of [BOOKWORM, TRIXIE]) {
    setMockImages(release, release);
    assert.deepEqual(await warnIrreversibleUpgrade(planned, change), []);
  }
});
