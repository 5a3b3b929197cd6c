import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { describe, test } from "node:test";
import { computeClusterChange } from "../../../../../core/diff/change.ts";
import { renderConfigTextByServer } from "../../../../../core/diff/files.ts";
import { summarizeDiff } from "../../../../../core/diff/summarizeDiff.ts";
import { ROOT } from "../../../../../dev/harness/lab/paths.ts";
import { computeInternalAddress } from "../../../../../core/plan/addresses.ts";
import { validateAndPlan } from "../../../../../core/plan/load.ts";
import { createPlan, listServers } from "../../../../../core/plan/plan.ts";
import { STORES } from "../../../../../core/tiers/store/stores.ts";
import { evaluateObservations, type ClusterObservations } from "../../../../../commands/verify/verify.ts";
import { findChangeProblems, testRefusedChange, ACCEPTED_QUORUM_RISK } from "../../../../support/changes.ts";
import { scaledRunCount, fc } from "../../../../support/randomCases.ts";
import { SAMPLES } from "../../../../support/samples.ts";
import { dualStack, type RawStack, specOf } from "../../../../support/specs.ts";
import { stateOf } from "../../../../support/state.ts";
import { minimalStoreConfig } from "../../../../support/vendors.ts";
import * as fixture from "../../../commands/verify/fixtures/cluster.ts";
import { renderTemporaryBundle } from "../../../../../core/diff/transitions.ts";
import { parseDeployedState } from "../../../../../core/state/parseState.ts";

const stores = { redis: {} };
const WITH_UNUSED_REDIS = dualStack({ stores });
const WITH_USED_REDIS = dualStack({ stores, appServers: { app: { uses: ["redis"] } } });

function diffStacks(before: RawStack, now: RawStack) {
  const [standing, planned] = [parseDeployedState(stateOf(createPlan(specOf(before)))), createPlan(specOf(now))];
  const change = computeClusterChange(planned, standing);
  return {
    planned,
    change,
    told: summarizeDiff(change, standing, renderConfigTextByServer(planned, SAMPLES)).join("\n"),
  };
}

describe("stores", () => {
  test("all stores fit into one cluster without address conflicts", () => {
    const all = Object.fromEntries(Object.keys(STORES).map((name) => [name, minimalStoreConfig(name)]));
    assert.deepEqual(validateAndPlan(dualStack({ stores: all }), "dev", new Date()).problems, []);
    assert.equal(
      new Set(Object.values(STORES).map(({ addressBlockIndex: row }) => row)).size,
      Object.keys(STORES).length,
    );
    for (const name of Object.keys(STORES)) assert.match(name, /^[a-z]+$/);
    const spec = specOf(dualStack());
    const rows = [0, 1, 2, 3].flatMap((row) =>
      [1, 2, 3].map((slot) => computeInternalAddress(spec, "store", { slot, row })),
    );
    assert.equal(new Set([...rows, ...listServers(createPlan(spec)).map(({ internal }) => internal)]).size, 12 + 9);
  });

  test("adding a store changes no database server, and no application that does not use it", () => {
    assert.deepEqual(findChangeProblems({ now: WITH_USED_REDIS }), []);
    const { told } = diffStacks(dualStack(), WITH_UNUSED_REDIS);
    assert.match(told, /redis-dc2: created/);
    assert.doesNotMatch(told, /db-dc|app-dc/);
    assert.match(diffStacks(WITH_UNUSED_REDIS, WITH_USED_REDIS).told, /app-dc1-1: .*the application restarts/);
  });

  test("load balancers mark an unresponsive Redis as down after the same time as the Sentinels", async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 500, max: 30_000 }), (downAfter) => {
        const text = renderConfigTextByServer(
          createPlan(specOf(dualStack({ stores: { redis: { downAfter } } }))),
          SAMPLES,
        )["lb-dc1"]!;
        const [, time, unit] = /^backend redis.writer\n(?: .*\n)+? {4}timeout check (\d+)(m?s)\n/m.exec(text)!;
        const fall = Number(/default-server .* fall (\d+)/.exec(text)![1]);
        assert.ok(Math.abs(fall * Number(time) * (unit === "s" ? 1000 : 1) - downAfter) <= 1);
      }),
      { numRuns: scaledRunCount(20) },
    );
  });

  test("changing Redis settings restarts Redis, but removing a datacenter does not", () => {
    assert.match(
      diffStacks(WITH_UNUSED_REDIS, dualStack({ stores: { redis: { cache: true } } })).told,
      /redis-dc1: redis.conf changed; Redis restarts/,
    );
    const two = {
      ...WITH_USED_REDIS,
      datacenters: { dc1: {}, dc2: {} },
      quorumRisk: ACCEPTED_QUORUM_RISK,
      mayDelete: ["db-dc3"],
    };
    assert.deepEqual(findChangeProblems({ before: WITH_USED_REDIS, now: two }), []);
    assert.deepEqual(
      findChangeProblems({ before: WITH_USED_REDIS, now: { ...two, stores: { redis: { cache: true } } } }).map(
        ({ path }) => path,
      ),
      ["stores.redis"],
    );
    assert.match(diffStacks(WITH_USED_REDIS, two).told, /redis-dc1: .*nothing stops/);
  });

  test("with two datacenters, a restart is reported as an outage, and the third store address cannot be the VIP", () => {
    const two = (raw: RawStack): RawStack => ({
      ...raw,
      datacenters: { dc1: {}, dc2: {} },
      quorumRisk: ACCEPTED_QUORUM_RISK,
    });
    const cache = dualStack({ stores: { redis: { cache: true } } });
    assert.match(
      diffStacks(two(WITH_UNUSED_REDIS), two(cache)).told,
      /^Redis: STOPS while either of its two servers is down/m,
    );
    assert.doesNotMatch(diffStacks(WITH_UNUSED_REDIS, cache).told, /STOPS/);
    const vip = computeInternalAddress(specOf(WITH_UNUSED_REDIS), "store", { slot: 3, row: 0 });
    const paths = (raw: RawStack): string[] =>
      validateAndPlan(two({ ...raw, internal: { cidr: "198.51.100.0/24", vip } }), "dev", new Date()).problems.map(
        ({ path }) => path,
      );
    assert.deepEqual([paths(dualStack()), paths(WITH_UNUSED_REDIS)], [[], ["internal.vip"]]);
  });

  testRefusedChange(
    "removing a store without `mayDelete` is refused",
    { before: WITH_UNUSED_REDIS, now: dualStack() },
    "stores.redis",
    /with all its data/,
    /mayDelete: \[redis\]/,
  );
  testRefusedChange(
    "removing a store that applications still use is refused",
    { before: WITH_USED_REDIS, now: dualStack({ mayDelete: ["redis"] }) },
    "stores.redis",
    /still use it: `app-dc1-1`/,
    /use two runs/,
  );
  testRefusedChange(
    "recreating a store server during a password rotation is refused",
    {
      before: WITH_USED_REDIS,
      now: {
        ...WITH_USED_REDIS,
        image: "debian-12-next",
        mayReplace: ["redis-dc1"],
        secretVersions: { databasePassword: 2 },
      },
    },
    "mayReplace",
    /would recreate `redis-dc1`/,
    /first rotate the password/,
  );

  test("`mayDelete` removes a store even if the application sets REDIS_HOST to an external server", () => {
    const appServers = { app: { environment: { REDIS_HOST: "203.0.113.9" } } };
    assert.deepEqual(
      findChangeProblems({
        before: { ...WITH_UNUSED_REDIS, appServers },
        now: dualStack({ appServers, mayDelete: ["redis"] }),
      }),
      [],
    );
  });

  test("a store is reachable at both the old and the new internal VIP while the VIP changes", () => {
    const at = (vip: string): RawStack => ({ ...WITH_USED_REDIS, internal: { cidr: "198.51.100.0/24", vip } });
    const { planned, change } = diffStacks(at("198.51.100.1"), at("198.51.100.2"));
    const node = planned.loadBalancers[0]!;
    const text = renderTemporaryBundle(planned, node, change, SAMPLES);
    assert.deepEqual(text.match(/bind \S+:6379/g), ["bind 198.51.100.2:6379", "bind 198.51.100.1:6379"]);
    assert.equal(change.transitions["redis-dc1"]?.isDue, true);
  });

  test("verify requires exactly one writer, and every store server to be healthy", () => {
    const all = fixture.createDeployedCluster(fixture.createStateResources({ stores }));
    const findings = (name: string, facts: Partial<ClusterObservations["inspections"][number]["facts"]>): string[] => {
      const seen = fixture.createHealthyObservations(all);
      Object.assign(seen.inspections.find(({ machine }) => machine.name === name)!.facts, facts);
      return evaluateObservations(all, seen, fixture.NOW).map((each) => each.found);
    };
    const writers = (...states: string[]): string[] =>
      findings("dev-lb-dc1", {
        backends: states.map((status, at) => ({ backend: "redis.writer", server: ["BACKEND", "a", "b"][at]!, status })),
      });
    assert.deepEqual(
      [writers("UP", "UP", "DOWN"), writers("DOWN", "DOWN", "DOWN"), writers("UP", "UP", "UP")],
      [[], ["none"], ["a and b"]],
    );
    assert.deepEqual(findings("dev-redis-dc2", { storeProblems: ["it lags"] }), ["it lags"]);
    assert.deepEqual(findings("dev-redis-dc2", { storeWarnings: ["it is full => delete keys"] }), ["it is full"]);
    assert.equal(findings("dev-redis-dc2", { units: new Map() }).length, 4);
  });

  test("verify requires all load balancers to agree on each store's writer", async () => {
    const all = fixture.createDeployedCluster(fixture.createStateResources({ stores }));
    await fc.assert(
      fc.property(fc.array(fc.constantFrom("a", "b", "c"), { minLength: 3, maxLength: 3 }), (writers) => {
        const seen = fixture.createHealthyObservations(all);
        for (const [at, { facts }] of seen.inspections
          .filter(({ machine }) => machine.role === "load-balancer")
          .entries())
          facts.backends = [
            { backend: "mongodb.writer", server: "d", status: "UP" },
            { backend: "redis.writer", server: writers[at]!, status: "UP" },
          ];
        const drift = evaluateObservations(all, seen, fixture.NOW).map(
          (each) => `${each.severity} ${each.what} ${each.found}`,
        );
        const others = writers.filter((each) => each !== writers[0]).map((each) => `drift redis.writer ${each}`);
        assert.deepEqual(drift.sort(), others.sort());
      }),
      { numRuns: scaledRunCount(20) },
    );
  });

  test("the example patch of DEVELOPING.md applies, and changes only its own folder and the list of stores", () => {
    const how = "memcached" in STORES ? ["--reverse"] : [];
    const touched = execFileSync("git", ["apply", ...how, "--check", "--numstat", "docs/examples/memcached.patch"], {
      cwd: ROOT,
      encoding: "utf8",
    });
    assert.deepEqual(
      touched.match(/\S+$/gm)!.filter((path) => !path.startsWith("core/tiers/store/memcached/")),
      ["core/tiers/store/stores.ts"],
    );
  });
});
