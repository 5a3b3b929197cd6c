import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { computeClusterChange } from "../../../../core/diff/change.ts";
import { renderConfigTextByServer } from "../../../../core/diff/files.ts";
import { createRolloutRecord } from "../../../../core/diff/rollout.ts";
import type * as pulumi from "@pulumi/pulumi";
import { declareInRolloutOrder } from "../../../../components/rolloutOrder.ts";
import { summarizeDiff } from "../../../../core/diff/summarizeDiff.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { dualStack, stackOnExistingHosts, specOf } from "../../../support/specs.ts";
import { stateOf, stateOfHosts, withServedSite } from "../../../support/state.ts";
import { SAMPLES } from "../../../support/samples.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { computePushTrigger } from "../../../../core/state/pushTriggers.ts";
import type { PendingOperation, StateResource } from "../../../../core/state/resources.ts";
import { diffBundles, applyBundleDiff } from "../../../../core/push/render/bundle.ts";
import { type RolloutRecord, compactRolloutRecord } from "../../../../core/state/rolloutRecord.ts";

const DEPLOYED_PLAN = createPlan(specOf(dualStack()));
const CHANGED_PLAN = createPlan(specOf(dualStack({ appServers: { app: { port: 9000 } } })));
const HOSTS = createPlan(specOf(stackOnExistingHosts()));

function rolloutResources(begun: RolloutRecord, ended: number): StateResource[] {
  return Object.entries({ Cluster: begun, Protection: ended }).map(([name, rollout]) => ({
    urn: `urn:pulumi:dev::ha-cluster::x::${name}`,
    type: `ha-cluster:index:${name}`,
    outputs: { rollout },
  }));
}

const EMPTY_ROLLOUT: RolloutRecord = { number: 7, left: {}, steps: [], made: [] };

describe("an interrupted run", () => {
  for (const [who, planned, state] of [
    ["OpenStack servers", DEPLOYED_PLAN, stateOf(DEPLOYED_PLAN)],
    ["existing hosts", HOSTS, stateOfHosts(HOSTS)],
  ] as const) {
    test(`causes exactly one extra push to all ${who}`, () => {
      const ids = Object.keys(renderConfigTextByServer(planned, SAMPLES));
      const cut = parseDeployedState([...state, ...rolloutResources(EMPTY_ROLLOUT, 6)]);
      const change = computeClusterChange(planned, cut);
      const { adoption, ...others } = change.pushTriggers;
      for (const after of [...Object.values(others), ...(planned === HOSTS ? [adoption] : [])])
        assert.deepEqual(after, Object.fromEntries(ids.map((id) => [id, "rollout 7 was cut"])));
      assert.match(
        summarizeDiff(change, cut, renderConfigTextByServer(planned, SAMPLES)).join("\n"),
        /^rollout 7 was interrupted: scripts and files are pushed to every server/,
      );

      const repaired = state.map((each) => {
        const create = each.urn.endsWith("-scripts")
          ? "sh # after: rollout 7 was cut # as debian"
          : "push # after: rollout 7 was cut";
        return each.type.startsWith("command:") ? { ...each, inputs: { ...each.inputs, create } } : each;
      });
      const through = parseDeployedState([...repaired, ...rolloutResources({ ...EMPTY_ROLLOUT, number: 8 }, 8)]);
      const next = computeClusterChange(planned, through);
      assert.deepEqual(next.pushTriggers, change.pushTriggers);
      assert.deepEqual(
        summarizeDiff(next, through, renderConfigTextByServer(planned, SAMPLES)).filter((line) =>
          line.includes("rollout"),
        ),
        [],
      );
    });
  }

  test("causes the scripts to be pushed again to a server whose setup is unfinished", () => {
    const state = stateOf(DEPLOYED_PLAN).filter(({ urn }) => !urn.endsWith("::app-dc1-1-config"));
    const change = computeClusterChange(
      DEPLOYED_PLAN,
      parseDeployedState([...state, ...rolloutResources(EMPTY_ROLLOUT, 6)]),
    );
    assert.deepEqual(
      change.unfinished.map(({ planned: { id } }) => id),
      ["app-dc1-1"],
    );
    assert.equal(change.pushTriggers.scripts["app-dc1-1"], "rollout 7 was cut");
    assert.equal(change.pushTriggers.config["app-dc1-1"], undefined);
  });

  test("adds a caveat to the customer impact of an otherwise harmless change", () => {
    const now = createPlan(specOf(dualStack({ ssh: { allowedFrom: ["203.0.113.0/24"] } })));
    const told = (ended: number): string => {
      const standing = withServedSite(
        parseDeployedState([...stateOf(DEPLOYED_PLAN), ...rolloutResources(EMPTY_ROLLOUT, ended)]),
        DEPLOYED_PLAN,
      );
      return summarizeDiff(computeClusterChange(now, standing), standing, renderConfigTextByServer(now, SAMPLES)).at(
        -1,
      )!;
    };
    assert.equal(told(7), "customers: no impact");
    assert.equal(told(6), "customers: no impact, unless a server's files differ from the state");
  });

  test("changes the push trigger, so that Pulumi runs the push again", () => {
    assert.equal(computePushTrigger("leaves", ["leaves"], true, { number: 7, isComplete: true }), "leaves; again");
    assert.equal(computePushTrigger("leaves", ["leaves"], false, { number: 7, isComplete: true }), "leaves");
    assert.equal(
      computePushTrigger("leaves", ["leaves"], false, { number: 7, isComplete: false }),
      "leaves; rollout 7 was cut",
    );
  });

  test("may have applied the step in progress, but no step that depends on it", () => {
    const standing = parseDeployedState([...stateOf(DEPLOYED_PLAN), ...rolloutResources(EMPTY_ROLLOUT, 7)]);
    assert.deepEqual(standing.rollout, { number: 7, isComplete: true, possibleBundles: {} });
    const begun = createRolloutRecord(CHANGED_PLAN, computeClusterChange(CHANGED_PLAN, standing), standing, SAMPLES);
    assert.equal(begun.number, 8);
    const first = begun.steps[0]!;
    const { rollout } = parseDeployedState([...stateOf(DEPLOYED_PLAN), ...rolloutResources(begun, 7)]);
    assert.deepEqual(
      [rollout.number, rollout.isComplete, rollout.possibleBundles],
      [8, false, { [first.id]: [first.text] }],
    );
    assert.deepEqual(first.between, computeClusterChange(CHANGED_PLAN, standing).transitions[first.id]!.label);
  });

  test("a compact rollout record stores only differences, and parses to the same result", () => {
    const [before, after] = [DEPLOYED_PLAN, CHANGED_PLAN].map((planned) =>
      Object.values(renderConfigTextByServer(planned, SAMPLES)),
    );
    for (const old of before!) {
      for (const text of after!) {
        const changes = diffBundles(old, text);
        assert.equal(applyBundleDiff(old, changes), text);
        assert.equal(
          applyBundleDiff(text, changes),
          text,
          "applying the diff to an updated bundle must change nothing",
        );
      }
    }
    const standing = parseDeployedState([...stateOf(DEPLOYED_PLAN), ...rolloutResources(EMPTY_ROLLOUT, 7)]);
    const begun = createRolloutRecord(CHANGED_PLAN, computeClusterChange(CHANGED_PLAN, standing), standing, SAMPLES);
    const short = compactRolloutRecord(begun, standing);
    assert.ok(JSON.stringify(short).length < JSON.stringify(begun).length / 3);
    for (const state of [stateOf(DEPLOYED_PLAN), stateOf(CHANGED_PLAN)]) {
      const read = (rollout: RolloutRecord): unknown =>
        parseDeployedState([...state, ...rolloutResources(rollout, 7)]).rollout;
      assert.deepEqual(read(short), read(begun));
    }
  });

  test("the last pushes of an interrupted revert count as uncertain, even if their files match the state", () => {
    const built = stateOf(DEPLOYED_PLAN);
    const move = computeClusterChange(CHANGED_PLAN, parseDeployedState(built)).transitions["app-dc1-1"]!;
    const between = built
      .filter(({ urn }) => urn.endsWith("::app-dc1-1-config"))
      .map((each) => ({
        ...each,
        urn: each.urn.replace("-config", "-between"),
        inputs: { create: `push # ${move.label}`, stdin: "between" },
      }));
    const half = parseDeployedState([...built, ...between, ...rolloutResources(EMPTY_ROLLOUT, 6)]);
    const change = computeClusterChange(DEPLOYED_PLAN, half);
    const { steps, ...begun } = createRolloutRecord(DEPLOYED_PLAN, change, half, SAMPLES);
    const last = steps.filter(({ id, between: words }) => id === "app-dc1-1" && words === undefined);
    const [text] = [renderConfigTextByServer(DEPLOYED_PLAN, SAMPLES)["app-dc1-1"]!];
    assert.deepEqual(
      last.map((step) => [step.text, step.after]),
      [[text, change.pushTriggers.config["app-dc1-1"]]],
    );
    const cut = parseDeployedState([...built, ...between, ...rolloutResources({ ...begun, steps: last }, 7)]);
    assert.deepEqual(cut.rollout.possibleBundles["app-dc1-1"], [text]);
  });

  test("the rollout record lists servers in the order in which they are updated", () => {
    for (const away of ["dc1", "dc2", "dc3", "lost"]) {
      const lost = (urn: string): boolean => urn.endsWith("::lb-dc3") || urn.includes("::lb-dc3-");
      const state = [
        ...stateOf(DEPLOYED_PLAN).filter(({ urn }) => away !== "lost" || !lost(urn)),
        ...(away === "lost" ? [] : ["lb", "db"]).map((kind) => ({
          urn: `urn:pulumi:dev::ha-cluster::x$command:remote:Command::${kind}-${away}-farewell`,
          type: "command:remote:Command",
          inputs: { create: "farewell.sh # leaves" },
        })),
      ];
      const standing = parseDeployedState(state);
      const now = createPlan(specOf(dualStack({ nameservers: ["203.0.113.9"] })));
      const change = computeClusterChange(now, standing);
      const order: string[] = [];
      const made = (node: { id: string }): { done: pulumi.Resource } => {
        order.push(node.id);
        return { done: node.id as unknown as pulumi.Resource };
      };
      declareInRolloutOrder(now, change, [], {
        declareConnectionDrainWait: (gate) => gate,
        balancer: made,
        database: made,
        store: made,
        app: made,
      });
      const { steps, made: newcomers } = createRolloutRecord(now, change, standing, SAMPLES);
      assert.deepEqual(
        steps.map(({ id }) => id),
        order.filter((id) => !newcomers.includes(id)),
      );
    }
  });

  test("uncertain pushes are cleared once a run finishes", () => {
    const standing = parseDeployedState([
      ...stateOf(DEPLOYED_PLAN),
      ...rolloutResources({ ...EMPTY_ROLLOUT, left: { "lb-dc1": ["one"] } }, 7),
    ]);
    assert.deepEqual(
      createRolloutRecord(DEPLOYED_PLAN, computeClusterChange(DEPLOYED_PLAN, standing), standing, SAMPLES).left,
      {},
    );
  });

  test("repeated interruptions at the same step record no duplicates", () => {
    let state = [...stateOf(DEPLOYED_PLAN), ...rolloutResources(EMPTY_ROLLOUT, 7)];
    const sizes = [1, 2, 3].map(() => {
      const standing = parseDeployedState(state);
      const begun = createRolloutRecord(CHANGED_PLAN, computeClusterChange(CHANGED_PLAN, standing), standing, SAMPLES);
      state = [...stateOf(DEPLOYED_PLAN), ...rolloutResources(begun, 7)];
      return Object.values(parseDeployedState(state).rollout.possibleBundles).flat().length;
    });
    assert.deepEqual(sizes, [1, 1, 1]);
  });

  test("uncertain pushes from earlier runs are kept, except for servers updated since", () => {
    const left = { "lb-dc1": ["one"], "lb-dc2": ["two"], "db-dc1": ["three"] };
    const bundles = renderConfigTextByServer(DEPLOYED_PLAN, SAMPLES);
    const steps: RolloutRecord["steps"] = [
      { id: "lb-dc2", chain: [1, "load-balancer"], text: bundles["lb-dc2"]! },
      { id: "lb-dc1", chain: [1, "load-balancer"], text: "four" },
      { id: "lb-dc3", chain: [1, "load-balancer"], text: "five" },
    ];
    const state = stateOf(DEPLOYED_PLAN).map((each) =>
      each.urn.endsWith("::db-dc1-config")
        ? { ...each, inputs: { ...each.inputs, create: "push # after: leaves; rollout 7 was cut" } }
        : each,
    );
    const { rollout } = parseDeployedState([
      ...state,
      ...rolloutResources({ number: 8, left, steps, made: ["app-dc1-1", "app-dc9-1"] }, 7),
    ]);
    assert.deepEqual(rollout.possibleBundles, { "lb-dc1": ["one", "four"], "app-dc9-1": [] });
  });

  test("is detected from Pulumi's pending operations if an older release wrote no rollout record", () => {
    const state = stateOf(DEPLOYED_PLAN);
    const pending = (name: string, type: string): PendingOperation[] =>
      state.filter(({ urn }) => urn.endsWith(name)).map((resource) => ({ type, resource }));
    assert.deepEqual(parseDeployedState(state).rollout, { number: 0, isComplete: true, possibleBundles: {} });
    // The resource exists, so the pending create is a leftover that stays until a refresh.
    assert.equal(parseDeployedState(state, pending("::lb-dc1-config", "creating")).rollout.isComplete, true);
    const { rollout } = parseDeployedState(state, pending("::lb-dc1-config", "updating"));
    assert.deepEqual(rollout, {
      number: 0,
      isComplete: false,
      possibleBundles: { "lb-dc1": [renderConfigTextByServer(DEPLOYED_PLAN, SAMPLES)["lb-dc1"]] },
    });
  });
});
