import assert from "node:assert/strict";
import { test } from "node:test";
import { computeClusterChange, NO_OPERATOR_OVERRIDES, type OperatorOverrides } from "../../../../core/diff/change.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { checkServerData } from "../../../../program/checks/serverData.ts";
import { dualStack, type RawStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";

const WRITABLE = { writable: ["storage"] };
const SMALLER = { perDatacenter: { dc1: 1, dc2: 1 } };
const UPLOAD = "/srv/app/releases/shop/storage/photo\n";

/** @param answer what every server lists, or undefined if none is reachable */
async function listProblems(
  [before, after]: [RawStack, RawStack],
  answer: string | undefined,
  { isReadOnly = false, ...overrides }: Partial<OperatorOverrides> & { isReadOnly?: boolean } = {},
): Promise<string> {
  const planGroup = (app: RawStack) => createPlan(specOf(dualStack({ appServers: { app } })));
  const deployed = parseDeployedState(stateOf(planGroup(before)));
  const intent = { ...NO_OPERATOR_OVERRIDES, ...overrides };
  const change = computeClusterChange(planGroup({ ...before, ...after }), deployed, intent);
  const problems = await checkServerData(change, deployed, { ...intent, isReadOnly }, (names) =>
    Promise.resolve(new Map(answer === undefined ? [] : names.map((name) => [name, answer]))),
  );
  return problems.map(({ path, cause }) => `${path} ${cause}`).join("\n");
}

test("a server with the application's files is removed only with `mayDelete`", async () => {
  assert.match(await listProblems([WRITABLE, SMALLER], UPLOAD), /^\(app-dc3-1\) would be deleted with .*photo$/);
  assert.equal(await listProblems([WRITABLE, SMALLER], ""), "");
  const { mayDelete } = specOf(dualStack({ appServers: { app: SMALLER }, mayDelete: ["app-dc3-1"] }));
  assert.equal(await listProblems([WRITABLE, SMALLER], UPLOAD, { mayDelete }), "");
});

test("permission to recreate a server is no permission to delete its files", async () => {
  const problems = await listProblems([WRITABLE, { image: "other" }], UPLOAD, { mayReplace: ["app-dc1-1"] });
  assert.match(problems, /^\(app-dc1-1\) would be deleted with .*photo$/);
});

test("an unreachable server needs permission only if the application could write to it", async () => {
  assert.match(await listProblems([WRITABLE, SMALLER], undefined), /cannot be searched/);
  assert.equal(await listProblems([{}, SMALLER], undefined), "");
  assert.equal(await listProblems([WRITABLE, SMALLER], undefined, { lostServers: ["app-dc3-1"] }), "");
});

test("`ha-cluster replace` stops in its preview at a server with files, but replaces a dead one", async () => {
  const { hostname } = createPlan(specOf(dualStack())).appServers.find(({ id }) => id === "app-dc1-1")!;
  const replace = { mayRepair: [hostname], isReadOnly: true };
  assert.match(await listProblems([WRITABLE, {}], UPLOAD, replace), /^\(app-dc1-1\) would be deleted with/);
  assert.equal(await listProblems([WRITABLE, {}], undefined, replace), "");
});
