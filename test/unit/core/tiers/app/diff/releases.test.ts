import assert from "node:assert/strict";
import { test } from "node:test";
import type * as pulumi from "@pulumi/pulumi";
import { computeClusterChange, NO_OPERATOR_OVERRIDES } from "../../../../../../core/diff/change.ts";
import { renderConfigTextByServer } from "../../../../../../core/diff/files.ts";
import { assignDbMigrationServers, sortAppServersForRollout } from "../../../../../../core/tiers/app/diff/releases.ts";
import { createRolloutRecord } from "../../../../../../core/diff/rollout.ts";
import { summarizeDiff } from "../../../../../../core/diff/summarizeDiff.ts";
import { declareInRolloutOrder } from "../../../../../../components/rolloutOrder.ts";
import { type Plan, createPlan } from "../../../../../../core/plan/plan.ts";
import { addReleasePathsToPlan } from "../../../../../../core/tiers/app/release.ts";
import { scaledRunCount, fc } from "../../../../../support/randomCases.ts";
import { dualStack, type RawStack, specOf } from "../../../../../support/specs.ts";
import { SAMPLES } from "../../../../../support/samples.ts";
import { stateOf, withServedSite } from "../../../../../support/state.ts";
import { parseDeployedState } from "../../../../../../core/state/parseState.ts";
import type { StateResource } from "../../../../../../core/state/resources.ts";

const APPS = ["app-dc3-1", "app-dc2-1", "app-dc1-1"];

function planWithRelease(release: string | undefined, changes: RawStack = {}): Plan {
  const planned = createPlan(specOf(dualStack(changes)));
  return release === undefined
    ? planned
    : addReleasePathsToPlan(planned, { app: { from: "shop", path: `releases/${release}`, files: "" } });
}

test("a release counts as uploaded only for the same release and the same server instance", () => {
  const standing = parseDeployedState(stateOf(planWithRelease("one")));
  assert.deepEqual(computeClusterChange(planWithRelease("one"), standing).serversWithRelease, APPS);
  assert.deepEqual(computeClusterChange(planWithRelease("two"), standing).serversWithRelease, []);
  assert.deepEqual(computeClusterChange(planWithRelease(undefined), standing).serversWithRelease, []);
  const grown = planWithRelease("one", { appServers: { app: { perDatacenter: 2 } } });
  assert.deepEqual(computeClusterChange(grown, standing).serversWithRelease, APPS);

  const repaired = { ...NO_OPERATOR_OVERRIDES, mayRepair: ["dev-app-dc2-1"] };
  assert.deepEqual(computeClusterChange(planWithRelease("one"), standing, repaired).serversWithRelease, [
    "app-dc3-1",
    "app-dc1-1",
  ]);
  const replaced = { ...NO_OPERATOR_OVERRIDES, mayReplace: ["app-dc3-1"] };
  const newer = planWithRelease("one", { image: "debian-13" });
  assert.deepEqual(computeClusterChange(newer, standing, replaced).serversWithRelease, ["app-dc2-1", "app-dc1-1"]);
});

test("a failed release upload is retried", () => {
  const cut = (all: StateResource[]): StateResource[] =>
    all.map((each) => (each.urn.endsWith("::app-dc1-1-release") ? { ...each, initErrors: ["no room"] } : each));
  assert.deepEqual(
    computeClusterChange(planWithRelease("one"), parseDeployedState(cut(stateOf(planWithRelease("one")))))
      .serversWithRelease,
    ["app-dc3-1", "app-dc2-1"],
  );
});

test("the summary describes a release change", () => {
  const lines = (before: string | undefined, now: string | undefined): string[] => {
    const standing = withServedSite(parseDeployedState(stateOf(planWithRelease(before))), planWithRelease(before));
    return summarizeDiff(
      computeClusterChange(planWithRelease(now), standing),
      standing,
      renderConfigTextByServer(planWithRelease(now), SAMPLES),
    );
  };
  const runs = "app-dc1-1: release changed; it drains before switching to the new release";
  assert.equal(lines("one", "two")[0], `dc1  ${runs}`);
  assert.equal(lines(undefined, "one")[0], `dc1  ${runs}`);
  assert.equal(lines("one", undefined)[0], "dc1  app-dc1-1: release changed; nothing stops");
  assert.deepEqual(lines("one", "one"), []);
});

test("exactly one server runs the migration, before any other server of its group, including new ones", async () => {
  const size = fc.integer({ min: 1, max: 3 });
  const sizes = fc.record({ dc1: size, dc2: size, dc3: size });
  /** Each step has the group sizes, and whether the previous migration server is missing from the state. */
  const steps = fc.array(fc.tuple(sizes, fc.boolean()), { minLength: 2, maxLength: 4 });
  const of = (perDatacenter: RawStack): Plan =>
    planWithRelease("one", {
      appServers: {
        app: { perDatacenter, release: "shop", migrate: "bin/migrate" },
        api: { release: "api", migrate: "true" },
      },
    });
  await fc.assert(
    fc.property(steps, (all) => {
      let [state, former]: [StateResource[], string | undefined] = [[], undefined];
      for (const [step, lost] of all) {
        const found = state.filter(
          ({ urn, type }) => !lost || !type.includes("Instance") || !urn.endsWith(`::${former}`),
        );
        const standing = parseDeployedState(found);
        const now = assignDbMigrationServers(of(step), standing);
        const ids = now.appServers.filter(({ group }) => group === "app");
        const chosen = ids.filter(({ migrates }) => migrates).map(({ id }) => id);
        const order: string[] = [];
        const made = ({ id }: { id: string }): { done: pulumi.Resource } => {
          order.push(id);
          return { done: id as unknown as pulumi.Resource };
        };
        const change = computeClusterChange(now, standing);
        declareInRolloutOrder(now, change, [], {
          declareConnectionDrainWait: (gate) => gate,
          balancer: made,
          database: made,
          store: made,
          app: made,
        });
        assert.deepEqual(chosen, [order.find((id) => ids.some((each) => each.id === id))]);
        if (!lost && ids.some(({ id }) => id === former)) assert.deepEqual(chosen, [former]);
        const noted = createRolloutRecord(now, change, standing, SAMPLES).steps.map(({ id }) => id);
        assert.deepEqual(
          noted,
          order.filter((id) => noted.includes(id)),
        );
        former = chosen[0];
        state = stateOf(now);
      }
    }),
    { numRuns: scaledRunCount(20) },
  );
});

test("an unhealthy server goes first, and takes over the migration only if it gets a new release", () => {
  const planOf = (release: string): Plan =>
    planWithRelease(release, { appServers: { app: { release: "shop", migrate: "bin/migrate" } } });
  const standing = parseDeployedState(stateOf(planOf("one")));
  const unhealthy = ["dev-app-dc1-1"];
  const listOrder = (release: string): string[] => {
    const now = assignDbMigrationServers(planOf(release), standing, unhealthy);
    const change = computeClusterChange(now, standing, { ...NO_OPERATOR_OVERRIDES, unhealthy });
    return sortAppServersForRollout(now.appServers, change).map(
      ({ id, migrates }) => id + (migrates ? " migrates" : ""),
    );
  };
  assert.deepEqual(listOrder("one"), ["app-dc1-1", "app-dc3-1 migrates", "app-dc2-1"]);
  assert.deepEqual(listOrder("two"), ["app-dc1-1 migrates", "app-dc3-1", "app-dc2-1"]);
});

test("changing keepReleases updates every server of the group, and stops none", () => {
  const standing = parseDeployedState(stateOf(planWithRelease("one")));
  const now = planWithRelease("one", { appServers: { app: { keepReleases: 9 } } });
  const bundles = renderConfigTextByServer(now, SAMPLES);
  for (const { id } of now.appServers) assert.match(bundles[id]!, /keep-releases .*\n9\n/);
  const [first] = summarizeDiff(computeClusterChange(now, standing, NO_OPERATOR_OVERRIDES), standing, bundles);
  assert.equal(
    first,
    "dc1  app-dc1-1: keep-releases changed; nothing stops; old releases beyond the number to keep are deleted",
  );
});
