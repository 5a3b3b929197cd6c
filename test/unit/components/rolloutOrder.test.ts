import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type * as pulumi from "@pulumi/pulumi";
import { computeClusterChange } from "../../../core/diff/change.ts";
import { deployedLayout } from "../../../core/diff/deployedLayout.ts";
import type { ServerOrder } from "../../../components/context.ts";
import { declareInRolloutOrder } from "../../../components/rolloutOrder.ts";
import { validate } from "../../../core/config/validate.ts";
import { createPlan, listServers } from "../../../core/plan/plan.ts";
import { scaledRunCount, fc } from "../../support/randomCases.ts";
import { dualStack, WITH_QUORUM_RISK, type RawStack, specOf, WITH_WITNESS } from "../../support/specs.ts";
import { stateOf } from "../../support/state.ts";
import { parseDeployedState } from "../../../core/state/parseState.ts";
import type { StateResource } from "../../../core/state/resources.ts";

const RISK = { acceptedBy: "J. Doe", on: "2026-11-22" };

/** The direct dependencies of each server's update, by server ID. */
function computeDependencies(
  before: RawStack,
  now: RawStack,
  state: (all: StateResource[]) => StateResource[] = (all) => all,
  unhealthy: string[] = [],
): Map<string, string[]> {
  const standing = parseDeployedState(state(stateOf(createPlan(specOf(before)))));
  const planned = createPlan(validate(now, "dev", deployedLayout(standing)).spec!);
  const dependencies = new Map<string, string[]>();
  const made = (id: string, { gate }: ServerOrder): { done: pulumi.Resource } => {
    dependencies.set(id, [...new Set(gate as unknown as string[])].sort());
    return { done: id as unknown as pulumi.Resource };
  };
  const { mayDelete, mayReplace } = specOf(now);
  const change = computeClusterChange(planned, standing, { mayDelete, mayReplace, mayRepair: [], unhealthy });
  declareInRolloutOrder(planned, change, ["gone" as unknown as pulumi.Resource], {
    declareConnectionDrainWait: (gate) =>
      change.pause?.isDue === true ? [...gate, "pause" as unknown as pulumi.Resource] : gate,
    balancer: (node, order) => made(node.id, order),
    database: (node, _, order) => made(node.id, order),
    store: (node, _, order) => made(node.id, order),
    app: (node, _, order) => made(node.id, order),
  });
  return dependencies;
}

/** The direct and transitive dependencies of a server. */
function transitiveDependencies(dependencies: Map<string, string[]>, id: string): Set<string> {
  const found = new Set<string>();
  const visit = (each: string): void => {
    for (const other of dependencies.get(each) ?? []) {
      if (found.has(other)) continue;
      found.add(other);
      visit(other);
    }
  };
  visit(id);
  return found;
}

describe("rollout order", () => {
  test("new storage servers start in parallel, deployed ones change in turn, and their clients wait for all three", () => {
    const now = dualStack({ storage: { size: 1 }, appServers: { app: { release: "shop", shared: ["uploads"] } } });
    const countStorageDependencies = (before: RawStack) =>
      ["storage-dc3", "storage-dc2", "storage-dc1", "app-dc3-1"].map(
        (id) =>
          [...transitiveDependencies(computeDependencies(before, now), id)].filter((each) => each.startsWith("storage"))
            .length,
      );
    assert.deepEqual(countStorageDependencies(dualStack()), [0, 0, 0, 3]);
    assert.deepEqual(countStorageDependencies(now), [0, 1, 2, 3]);
  });

  test("within each role, unhealthy servers are updated before healthy ones", async () => {
    const raw = dualStack({ stores: { redis: {} } });
    const servers = listServers(createPlan(specOf(raw)));
    assert.equal(new Set(servers.map(({ role }) => role)).size, 4);
    const property = fc.property(fc.subarray([...servers]), (unhealthy) => {
      const dependencies = computeDependencies(
        raw,
        raw,
        undefined,
        unhealthy.map(({ hostname }) => hostname),
      );
      for (const healthy of servers.filter((each) => !unhealthy.includes(each)))
        for (const { id } of unhealthy.filter(({ role }) => role === healthy.role))
          assert.ok(transitiveDependencies(dependencies, healthy.id).has(id), `${healthy.id} does not wait for ${id}`);
    });
    await fc.assert(property, { numRuns: scaledRunCount(15) });
  });

  test("a new witness and the other servers of its datacenter are added after all their peers are updated", () => {
    const stores = { redis: {} };
    const dependencies = computeDependencies(
      dualStack({ ...WITH_QUORUM_RISK, stores }),
      dualStack({ ...WITH_WITNESS, stores }),
    );
    for (const id of ["db-dc1", "db-dc2", "redis-dc1", "redis-dc2", "lb-dc2"])
      assert.ok(transitiveDependencies(dependencies, "witness-dc3").has(id), id);
    for (const id of ["redis-dc1", "redis-dc2"])
      assert.ok(transitiveDependencies(dependencies, "redis-dc3").has(id), id);
  });

  test("a lost or non-voting witness is updated before the databases, unless a database is unhealthy", () => {
    const raw = dualStack(WITH_WITNESS);
    const isFirst = (unhealthy: string[], state?: (all: StateResource[]) => StateResource[]): boolean =>
      transitiveDependencies(computeDependencies(raw, raw, state, unhealthy), "db-dc2").has("witness-dc3");
    const cases = [[], ["dev-witness-dc3"], ["dev-witness-dc3", "dev-db-dc1"]];
    assert.deepEqual(
      cases.map((unhealthy) => isFirst(unhealthy)),
      [false, true, false],
    );
    assert.ok(isFirst([], (all) => all.filter(({ urn }) => !urn.endsWith("Instance::witness-dc3"))));
  });

  test("application servers wait for the databases if the stack has additional databases or users", () => {
    const waitsFor = (now: RawStack): boolean =>
      transitiveDependencies(computeDependencies(dualStack(), now), "app-dc3-1").has("db-dc3");
    assert.deepEqual([dualStack(), dualStack({ database: { databases: ["blog"] } })].map(waitsFor), [false, true]);
  });

  test("the server that runs a migration waits for every database server and the witness", () => {
    const appServers = { api: {}, app: { release: "shop", migrate: "bin/migrate" } };
    for (const raw of [dualStack({ appServers }), dualStack({ ...WITH_WITNESS, appServers })])
      for (const state of [undefined, () => []]) {
        const dependencies = computeDependencies(raw, raw, state);
        const migrating = createPlan(specOf(raw)).appServers.find(({ migrates }) => migrates)!;
        const awaited = transitiveDependencies(dependencies, migrating.id);
        const databases = [...dependencies.keys()].filter((id) => /^(db|witness)-/.test(id));
        assert.equal(databases.filter((id) => awaited.has(id)).length, 3);
      }
  });

  test("on the first deployment, a server waits only for the load balancers and for the first of its kind", () => {
    const dependencies = computeDependencies(dualStack(), dualStack(), () => []);
    assert.deepEqual(Object.fromEntries(dependencies), {
      "lb-dc3": ["gone"],
      "lb-dc2": ["lb-dc3"],
      "lb-dc1": ["lb-dc2"],
      "db-dc3": ["lb-dc1"],
      "db-dc2": ["db-dc3", "lb-dc1"],
      "db-dc1": ["db-dc2", "lb-dc1"],
      "app-dc3-1": ["lb-dc1"],
      "app-dc2-1": ["app-dc3-1", "lb-dc1"],
      "app-dc1-1": ["app-dc3-1", "lb-dc1"],
    });
  });

  test("no server changes while a load balancer may hand over its gateway", () => {
    const all = { stores: { redis: {} }, storage: { size: 1 }, appServers: { app: {}, more: {} } };
    const two = { datacenters: { dc1: {}, dc2: {} }, quorumRisk: RISK };
    const withoutBalancer = (state: StateResource[]) => state.filter(({ urn }) => !urn.includes("::lb-dc2"));
    for (const dependencies of [
      computeDependencies(dualStack(), dualStack(all)),
      computeDependencies(dualStack(two), dualStack(all)),
      computeDependencies(dualStack(all), dualStack(all), withoutBalancer),
      computeDependencies(dualStack(WITH_WITNESS), dualStack(WITH_WITNESS), undefined, ["dev-witness-dc3"]),
    ]) {
      const waits = (id: string, other: string): boolean => transitiveDependencies(dependencies, id).has(other);
      for (const balancer of dependencies.keys().filter((id) => id.startsWith("lb-")))
        for (const id of dependencies.keys().filter((each) => each !== balancer))
          assert.ok(waits(id, balancer) !== waits(balancer, id), `${id} and ${balancer}`);
    }
  });

  test("new application servers wait for their group's deployed servers or its first one, and for no other", () => {
    const now = dualStack({ appServers: { app: { perDatacenter: 2 }, more: { perDatacenter: 2 } } });
    const dependencies = computeDependencies(dualStack(), now);
    const listAwaitedApps = (id: string): string[] =>
      [...transitiveDependencies(dependencies, id)].filter((each) => /^(app|more)-/.test(each)).sort();
    for (const at of [1, 2, 3])
      assert.deepEqual(listAwaitedApps(`app-dc${at}-2`), ["app-dc1-1", "app-dc2-1", "app-dc3-1"]);
    const waits = [...dependencies.keys()].filter((id) => id.startsWith("more")).map(listAwaitedApps);
    assert.deepEqual(
      waits.map(({ length }) => length),
      [0, 1, 1, 1, 1, 1],
    );
  });

  test("groups change side by side, except that they wait for a migration of their database", () => {
    const appServers = {
      app: { release: "shop", migrate: "bin/migrate", database: "shop" },
      api: { release: "api", database: "shop" },
      blog: { release: "blog", migrate: "bin/migrate", database: "blog" },
    };
    const dependencies = computeDependencies(dualStack({ appServers }), dualStack({ appServers }));
    const listAwaitedOfOtherGroups = (group: string): string[] =>
      [...transitiveDependencies(dependencies, `${group}-dc1-1`)].filter(
        (id) => id.split("-")[0]! in appServers && !id.startsWith(group),
      );
    assert.deepEqual(Object.keys(appServers).map(listAwaitedOfOtherGroups), [[], ["app-dc3-1"], []]);
  });

  test("a new site waits for one database server, unless the others may restart", () => {
    const appServers = { app: {}, blog: { release: "blog", migrate: "bin/migrate", database: "blog" } };
    const countAwaitedDatabases = (database: object, unhealthy: string[] = []): number => {
      const dependencies = computeDependencies(dualStack(), dualStack({ appServers, database }), undefined, unhealthy);
      return [...transitiveDependencies(dependencies, "blog-dc3-1")].filter((id) => id.startsWith("db-")).length;
    };
    assert.equal(countAwaitedDatabases({}), 1);
    assert.equal(countAwaitedDatabases({ settings: { max_connections: 800 } }), 3);
    assert.equal(countAwaitedDatabases({}, ["dev-db-dc2"]), 3);
  });

  test("application servers whose configuration is missing from the state are updated one at a time, because they may be serving", () => {
    const dependencies = computeDependencies(dualStack(), dualStack(), (all) =>
      all.filter(({ urn }) => !/::app-dc\d-1-config$/.test(urn)),
    );
    assert.ok(transitiveDependencies(dependencies, "app-dc1-1").has("app-dc2-1"));
  });

  test("a new datacenter is added after the existing load balancers and databases are updated", () => {
    const two = dualStack({ datacenters: { dc1: {}, dc2: {} }, quorumRisk: RISK });
    const dependencies = computeDependencies(two, dualStack());
    const known = ["lb-dc1", "lb-dc2", "db-dc1", "db-dc2"];
    for (const id of known) assert.ok(transitiveDependencies(dependencies, "lb-dc3").has(id), id);
    for (const id of [...known, "lb-dc3"]) assert.ok(transitiveDependencies(dependencies, "db-dc3").has(id), id);
  });

  test("a new store is available through every load balancer before applications are updated, and a lost store server goes first", () => {
    const stores = { redis: {} };
    const now = dualStack({ stores, appServers: { app: { uses: ["redis"] } } });
    const comes = transitiveDependencies(computeDependencies(dualStack(), now), "app-dc3-1");
    for (const at of [1, 2, 3]) assert.ok(comes.has(`redis-dc${at}`) && comes.has(`lb-dc${at}`));
    const lost = computeDependencies(dualStack({ stores }), dualStack({ stores }), (all) =>
      all.filter(({ urn }) => !urn.includes("::redis-dc1")),
    );
    assert.ok(
      transitiveDependencies(lost, "redis-dc3").has("redis-dc1") &&
        transitiveDependencies(lost, "redis-dc2").has("redis-dc3"),
    );
    const resized = computeDependencies(
      dualStack({ stores }),
      dualStack({ stores: { redis: { flavor: "m1.medium" } } }),
    );
    assert.ok(transitiveDependencies(resized, "redis-dc3").has("db-dc1"));
  });

  test("there is no dependency cycle, whichever load balancer was lost", () => {
    for (const lost of ["dc1", "dc2", "dc3"]) {
      const dependencies = computeDependencies(dualStack(), dualStack(), (all) =>
        all.filter(({ urn }) => !urn.endsWith(`::lb-${lost}`) && !urn.includes(`::lb-${lost}-`)),
      );
      for (const id of dependencies.keys()) assert.ok(!transitiveDependencies(dependencies, id).has(id), id);
      assert.ok(transitiveDependencies(dependencies, `db-${lost}`).has(`lb-${lost}`));
    }
  });

  test("a change that stops servers updates one server at a time, across all roles", () => {
    for (const now of [
      { loadBalancers: { flavor: "m1.medium" } },
      { image: "debian-12-next", mayReplace: ["lb-dc2", "app-dc1-1"] },
    ]) {
      const dependencies = computeDependencies(dualStack(), dualStack(now));
      const ids = [...dependencies.keys()];
      for (const [index, id] of ids.entries()) {
        for (const earlier of ids.slice(0, index))
          assert.ok(transitiveDependencies(dependencies, id).has(earlier), `${id} after ${earlier}`);
      }
    }
  });

  test("when the internal network grows, all existing servers are updated before any is created in the new range", () => {
    const internal = (cidr: string): RawStack => ({ internal: { cidr, vip: "198.51.100.129" } });
    const before = dualStack(internal("198.51.100.128/25"));
    const now = dualStack({ ...internal("198.51.100.0/24"), appServers: { app: {}, more: { slots: [5] } } });
    const dependencies = computeDependencies(before, now);
    const standing = [...dependencies.keys()].filter((id) => !id.startsWith("more"));
    for (const id of standing) assert.ok(transitiveDependencies(dependencies, "more-dc3-1").has(id), id);
    assert.ok(transitiveDependencies(dependencies, "db-dc3").has("lb-dc1"));
    assert.ok(!transitiveDependencies(computeDependencies(now, now), "more-dc3-1").has("db-dc1"));
  });

  test("a server that moves to another zone waits for the server that leaves that zone, without a dependency cycle", () => {
    const datacenters = {
      dc1: { availabilityZone: "dc4" },
      dc2: { availabilityZone: "dc1" },
      dc3: { availabilityZone: "dc2" },
    };
    const dependencies = computeDependencies(
      dualStack(),
      dualStack({ datacenters, mayReplace: ["lb-dc1", "lb-dc2", "lb-dc3", "db-dc1", "db-dc2", "db-dc3"] }),
    );
    for (const kind of ["lb", "db"]) {
      assert.ok(transitiveDependencies(dependencies, `${kind}-dc3`).has(`${kind}-dc2`));
      assert.ok(transitiveDependencies(dependencies, `${kind}-dc2`).has(`${kind}-dc1`));
    }
    for (const id of dependencies.keys()) assert.ok(!transitiveDependencies(dependencies, id).has(id), id);
  });

  test("when the application port changes, application servers are updated last, after a pause", () => {
    const dependencies = computeDependencies(dualStack(), dualStack({ appServers: { app: { port: 9000 } } }));
    assert.deepEqual(dependencies.get("app-dc3-1"), ["db-dc1", "lb-dc1", "pause"]);
    assert.deepEqual(computeDependencies(dualStack(), dualStack()).get("app-dc3-1"), ["lb-dc1"]);
  });

  test("removed servers are decommissioned before any other server is updated", () => {
    const dependencies = computeDependencies(
      dualStack(),
      dualStack({ datacenters: { dc1: {}, dc2: {} }, quorumRisk: RISK }),
    );
    for (const id of dependencies.keys()) assert.ok(transitiveDependencies(dependencies, id).has("gone"), id);
  });

  test("a server that an interrupted run decommissioned rejoins after all its peers are updated", () => {
    for (const gone of ["dc1", "dc2", "dc3"]) {
      const said = (all: StateResource[]): StateResource[] => [
        ...all,
        ...["lb", "db"].map((kind) => ({
          urn: `urn:pulumi:dev::ha-cluster::x$command:remote:Command::${kind}-${gone}-farewell`,
          type: "command:remote:Command",
          inputs: { create: "farewell.sh # leaves" },
        })),
      ];
      const dependencies = computeDependencies(dualStack(), dualStack(), said);
      const others = ["dc1", "dc2", "dc3"].filter((each) => each !== gone);
      for (const other of others) {
        for (const kind of ["lb", "db"])
          assert.ok(transitiveDependencies(dependencies, `${kind}-${gone}`).has(`${kind}-${other}`), other);
      }
      for (const id of dependencies.keys()) assert.ok(!transitiveDependencies(dependencies, id).has(id), id);
      const proved = computeDependencies(dualStack(), dualStack(), (all) =>
        said(all).map((each) =>
          each.urn.endsWith(`-${gone}-config`)
            ? { ...each, inputs: { ...each.inputs, create: "push # after: leaves" } }
            : each,
        ),
      );
      assert.deepEqual([...proved.keys()], [...computeDependencies(dualStack(), dualStack()).keys()]);
    }
  });
});
