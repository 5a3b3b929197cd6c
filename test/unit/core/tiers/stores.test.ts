import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { describe, test } from "node:test";
import { computeChange } from "../../../../core/diff/change";
import { renderBundles } from "../../../../core/diff/files";
import { summarizeDiff } from "../../../../core/diff/summarizeDiff";
import { ROOT } from "../../../../clients/lab/paths";
import { internalAddress } from "../../../../core/plan/addresses";
import { validateAndPlan } from "../../../../core/plan/load";
import { createPlan, listServers } from "../../../../core/plan/plan";
import { bundleFiles } from "../../../../core/render/bundle";
import { STORES } from "../../../../core/tiers/store/stores";
import { evaluateObservations, type ClusterObservations } from "../../../../operations/verify/verify";
import { found, refuses, RISK } from "../../../support/changes";
import { draws, fc } from "../../../support/randomCases";
import { SAMPLES } from "../../../support/samples";
import { dualStack, type Raw, specOf } from "../../../support/specs";
import { stateOf } from "../../../support/state";
import { leastOf } from "../../../support/vendors";
import * as fixture from "../../operations/verify/fixtures/cluster";
import { parseDeployedState } from "../../../../core/diff/parseState";
import { renderTransitionFiles } from "../../../../core/diff/transitions";

const stores = { redis: {} };
const UNUSED = dualStack({ stores });
const USED = dualStack({ stores, appServers: { app: { uses: ["redis"] } } });

function changed(before: Raw, now: Raw) {
  const [standing, planned] = [parseDeployedState(stateOf(createPlan(specOf(before)))), createPlan(specOf(now))];
  const change = computeChange(planned, standing);
  return { planned, change, told: summarizeDiff(change, standing, renderBundles(planned, SAMPLES)).join("\n") };
}

describe("stores", () => {
  test("all stores fit into one cluster without address conflicts", () => {
    const all = Object.fromEntries(Object.keys(STORES).map((name) => [name, leastOf(name)]));
    assert.deepEqual(validateAndPlan(dualStack({ stores: all }), "dev", new Date()).problems, []);
    assert.equal(new Set(Object.values(STORES).map(({ addressRow: row }) => row)).size, Object.keys(STORES).length);
    for (const name of Object.keys(STORES)) assert.match(name, /^[a-z]+$/);
    const spec = specOf(dualStack());
    const rows = [0, 1, 2, 3].flatMap((row) => [1, 2, 3].map((slot) => internalAddress(spec, "store", { slot, row })));
    assert.equal(new Set([...rows, ...listServers(createPlan(spec)).map(({ internal }) => internal)]).size, 12 + 9);
  });

  test("adding a store changes no database server, and no application that does not use it", () => {
    assert.deepEqual(found({ now: USED }), []);
    const { told } = changed(dualStack(), UNUSED);
    assert.match(told, /redis-dc2: created/);
    assert.doesNotMatch(told, /db-dc|app-dc/);
    assert.match(changed(UNUSED, USED).told, /app-dc1-1: .*the application restarts/);
  });

  test("load balancers mark an unresponsive Redis as down after the same time as the Sentinels", () => {
    fc.assert(
      fc.property(fc.integer({ min: 500, max: 30_000 }), (downAfter) => {
        const text = renderBundles(createPlan(specOf(dualStack({ stores: { redis: { downAfter } } }))), SAMPLES)[
          "lb-dc1"
        ]!;
        const [, time, unit] = /^backend redis.writer\n(?: .*\n)+? {4}timeout check (\d+)(m?s)\n/m.exec(text)!;
        const fall = Number(/default-server .* fall (\d+)/.exec(text)![1]);
        assert.ok(Math.abs(fall * Number(time) * (unit === "s" ? 1000 : 1) - downAfter) <= 1);
      }),
      { numRuns: draws(20) },
    );
  });

  test("changing Redis settings restarts Redis, but removing a datacenter does not", () => {
    assert.match(
      changed(UNUSED, dualStack({ stores: { redis: { cache: true } } })).told,
      /redis-dc1: redis.conf changed; Redis restarts/,
    );
    const two = { ...USED, datacenters: { dc1: {}, dc2: {} }, quorumRisk: RISK, mayDelete: ["db-dc3"] };
    assert.deepEqual(found({ before: USED, now: two }), []);
    assert.deepEqual(
      found({ before: USED, now: { ...two, stores: { redis: { cache: true } } } }).map(({ path }) => path),
      ["stores.redis"],
    );
    assert.match(changed(USED, two).told, /redis-dc1: .*nothing stops/);
  });

  test("with two datacenters, a restart is reported as an outage, and the third store address cannot be the VIP", () => {
    const two = (raw: Raw): Raw => ({ ...raw, datacenters: { dc1: {}, dc2: {} }, quorumRisk: RISK });
    const cache = dualStack({ stores: { redis: { cache: true } } });
    assert.match(changed(two(UNUSED), two(cache)).told, /^Redis: STOPS while either of its two servers is down/m);
    assert.doesNotMatch(changed(UNUSED, cache).told, /STOPS/);
    const vip = internalAddress(specOf(UNUSED), "store", { slot: 3, row: 0 });
    const paths = (raw: Raw): string[] =>
      validateAndPlan(two({ ...raw, internal: { cidr: "198.51.100.0/24", vip } }), "dev", new Date()).problems.map(
        ({ path }) => path,
      );
    assert.deepEqual([paths(dualStack()), paths(UNUSED)], [[], ["internal.vip"]]);
  });

  refuses(
    "removing a store without `mayDelete` is refused",
    { before: UNUSED, now: dualStack() },
    "stores.redis",
    /with all its data/,
    /mayDelete: \[redis\]/,
  );
  refuses(
    "removing a store that applications still use is refused",
    { before: USED, now: dualStack({ mayDelete: ["redis"] }) },
    "stores.redis",
    /still use it: `app-dc1-1`/,
    /use two runs/,
  );
  refuses(
    "recreating a store server during a password rotation is refused",
    {
      before: USED,
      now: { ...USED, image: "debian-12-next", mayReplace: ["redis-dc1"], secretVersions: { databasePassword: 2 } },
    },
    "mayReplace",
    /would recreate `redis-dc1`/,
    /first rotate the password/,
  );

  test("`mayDelete` removes a store even if the application sets REDIS_HOST to an external server", () => {
    const appServers = { app: { environment: { REDIS_HOST: "203.0.113.9" } } };
    assert.deepEqual(
      found({ before: { ...UNUSED, appServers }, now: dualStack({ appServers, mayDelete: ["redis"] }) }),
      [],
    );
  });

  test("a store is reachable at both the old and the new internal VIP while the VIP changes", () => {
    const at = (vip: string): Raw => ({ ...USED, internal: { cidr: "198.51.100.0/24", vip } });
    const { planned, change } = changed(at("198.51.100.1"), at("198.51.100.2"));
    const node = planned.loadBalancers[0]!;
    const text = bundleFiles(renderTransitionFiles(planned, node, change.moves[node.id]!, SAMPLES));
    assert.deepEqual(text.match(/bind \S+:6379/g), ["bind 198.51.100.2:6379", "bind 198.51.100.1:6379"]);
    assert.equal(change.moves["redis-dc1"]?.due, true);
  });

  test("verify requires exactly one writer, and every store server to be healthy", () => {
    const all = fixture.deployed(fixture.state({ stores }));
    const findings = (name: string, facts: Partial<ClusterObservations["looks"][number]["facts"]>): string[] => {
      const seen = fixture.healthy(all);
      Object.assign(seen.looks.find(({ machine }) => machine.name === name)!.facts, facts);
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
    assert.deepEqual(findings("dev-redis-dc2", { store: ["it lags"] }), ["it lags"]);
    assert.deepEqual(findings("dev-redis-dc2", { storeWarnings: ["it is full => delete keys"] }), ["it is full"]);
    assert.equal(findings("dev-redis-dc2", { units: new Map() }).length, 4);
  });

  test("verify requires all load balancers to agree on each store's writer", () => {
    const all = fixture.deployed(fixture.state({ stores }));
    fc.assert(
      fc.property(fc.array(fc.constantFrom("a", "b", "c"), { minLength: 3, maxLength: 3 }), (writers) => {
        const seen = fixture.healthy(all);
        for (const [at, { facts }] of seen.looks.filter(({ machine }) => machine.role === "load-balancer").entries())
          facts.backends = [
            { backend: "mongodb.writer", server: "d", status: "UP" },
            { backend: "redis.writer", server: writers[at]!, status: "UP" },
          ];
        const astray = evaluateObservations(all, seen, fixture.NOW).map(
          (each) => `${each.severity} ${each.what} ${each.found}`,
        );
        const others = writers.filter((each) => each !== writers[0]).map((each) => `drift redis.writer ${each}`);
        assert.deepEqual(astray.sort(), others.sort());
      }),
      { numRuns: draws(20) },
    );
  });

  test("the example patch of docs/develop.md applies, and changes only its own folder and the list of stores", () => {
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
