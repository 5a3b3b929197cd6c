import assert from "node:assert/strict";
import { basename } from "node:path";
import { before, describe, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { computeClusterChange } from "../../../core/diff/change.ts";
import { createRolloutRecord } from "../../../core/diff/rollout.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { createPlan, type Plan } from "../../../core/plan/plan.ts";
import { SERVER_SCRIPTS_DIR } from "../../../core/base/file.ts";
import { createScriptManifest } from "../../../core/push/render/scripts.ts";
import { ALL_SECRETS } from "../../support/changes.ts";
import { dualStack, stackOnExistingHosts, specOf } from "../../support/specs.ts";
import { stateOf } from "../../support/state.ts";
import { parseDeployedState } from "../../../core/state/parseState.ts";
import { REMOTE_COMMAND_TYPE, type StateResource, getUrnName } from "../../../core/state/resources.ts";
import type { RolloutRecord } from "../../../core/state/rolloutRecord.ts";

const resources: StateResource[] = [];

before(async () => {
  await pulumi.runtime.setMocks({
    newResource: ({ type, name, inputs }) => {
      const given = inputs as Record<string, unknown>;
      resources.push({ urn: `urn:pulumi:dev::ha-cluster::x$${type}::${name}`, type, inputs: given });
      // Use the same IDs as stateOf, so that no server appears to be replaced.
      return { id: `id-of-${name}`, state: { ...given, name } };
    },
    call: ({ token, inputs }) => ({ ...(inputs as object), id: token }),
  });
});

const COPY = "command:remote:CopyToRemote";

/** Runs the program against `state`, and returns the resources that push to servers, in order. */
async function run(planned: Plan, state: StateResource[]): Promise<StateResource[]> {
  const standing = parseDeployedState(state);
  const nodeFiles = readNodeFiles();
  const change = computeClusterChange(planned, standing);
  const { Cluster } = await import("../../../components/cluster.ts");
  resources.length = 0;
  await pulumi.runtime.runInPulumiStack(() => {
    new Cluster("cluster", {
      plan: planned,
      nodeFiles,
      change,
      begun: createRolloutRecord(planned, change, standing, nodeFiles.samples),
      mayDestroy: false,
      secrets: ALL_SECRETS,
    });
    return Promise.resolve({});
  });
  await pulumi.runtime.disconnect();
  return resources.filter(({ type }) => type === REMOTE_COMMAND_TYPE || type === COPY);
}

function createRolloutState(number: number, ended: number): StateResource[] {
  const begun: RolloutRecord = { number, left: {}, steps: [], made: [] };
  return Object.entries({ Cluster: begun, Protection: ended }).map(([name, rollout]) => ({
    urn: `urn:pulumi:dev::ha-cluster::x::${name}`,
    type: `ha-cluster:index:${name}`,
    inputs: { ...createScriptManifest(readNodeFiles(), SERVER_SCRIPTS_DIR) },
    outputs: { rollout },
  }));
}

const commandTexts = (all: StateResource[]): Record<string, string> =>
  Object.fromEntries(
    all
      .filter(({ type }) => type === REMOTE_COMMAND_TYPE)
      .map((each) => [getUrnName(each.urn), String(each.inputs!["create"])]),
  );

/** The names of the uploaded files, which are derived from their contents. */
const uploadedFileNames = (all: StateResource[]): Promise<string[]> =>
  Promise.all(
    all
      .filter(({ type }) => type === COPY)
      .toSorted((a, b) => a.urn.localeCompare(b.urn))
      .map(async ({ inputs }) => basename(await (inputs!["source"] as pulumi.asset.FileAsset).path)),
  );

for (const [hostKind, planned, machines, pushes] of [
  [
    "on cloud servers",
    createPlan(specOf(dualStack())),
    stateOf(createPlan(specOf(dualStack()))),
    ["scripts", "secrets"],
  ],
  ["on existing hosts", createPlan(specOf(stackOnExistingHosts())), [], ["scripts", "adoption", "secrets"]],
] as const) {
  describe(`after an interrupted run, ${hostKind}`, () => {
    const others = machines.filter(({ type }) => type !== REMOTE_COMMAND_TYPE);
    let whole: StateResource[], built: StateResource[], cut: StateResource[], through: StateResource[];

    before(async () => {
      whole = await run(planned, [...others, ...createRolloutState(1, 1)]);
      const state = (commands: StateResource[]): StateResource[] => [...others, ...commands];
      built = await run(planned, [...state(whole), ...createRolloutState(1, 1)]);
      cut = await run(planned, [...state(built), ...createRolloutState(7, 6)]);
      through = await run(planned, [...state(cut), ...createRolloutState(8, 8)]);
    });

    test("every push is repeated on every server, with the configuration files last", () => {
      const [before, now] = [commandTexts(built), commandTexts(cut)];
      assert.deepEqual(Object.keys(now).sort(), Object.keys(before).sort());
      const ids = Object.keys(now).flatMap((name) => /^(.*)-config$/.exec(name)?.[1] ?? []);
      assert.equal(ids.length, planned.loadBalancers.length + planned.databases.length + planned.appServers.length);
      for (const id of ids) {
        const names = [...pushes, "config"].map((what) => `${id}-${what}`);
        for (const name of names) {
          const said = name.endsWith("-scripts")
            ? / # after: rollout 7 was cut # as \w+$/
            : / # after: rollout 7 was cut$/;
          assert.match(now[name]!, said, name);
          assert.equal(now[name]!.replace(" # after: rollout 7 was cut", ""), before[name], "only the comment differs");
        }
        assert.deepEqual(
          Object.keys(now).filter((name) => names.includes(name)),
          names,
        );
      }
    });

    test("the scripts are uploaded again, because the earlier upload may be incomplete", async () => {
      const [first, again, after, last] = await Promise.all([whole, built, cut, through].map(uploadedFileNames));
      assert.ok(first!.length > 0);
      assert.deepEqual(again, first);
      after!.forEach((each, index) => assert.notEqual(each, again![index]));
      assert.deepEqual(last, after);
    });

    test("nothing is repeated if the previous run completed", () => {
      const pushed = ([name]: [string, string]): boolean => !name.endsWith("-founding");
      assert.deepEqual(
        Object.entries(commandTexts(built)).filter(pushed).sort(),
        Object.entries(commandTexts(whole)).filter(pushed).sort(),
      );
      for (const [name, text] of Object.entries(commandTexts(built))) assert.doesNotMatch(text, /# after/, name);
    });

    test("the run after the recovery changes nothing", () =>
      assert.deepEqual(commandTexts(through), commandTexts(cut)));
  });
}
