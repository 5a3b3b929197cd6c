import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { draws, fc } from "../../../support/randomCases";
import { BUILT, planned, type Setting } from "../../../support/setting";
import { type Cut, World } from "../../../support/rolloutSimulation";

const onPort = (port: number): Setting => ({ ...BUILT, port });

describe("changing an application's port", () => {
  test("one run updates the applications, the load balancers, and the applications again", () => {
    const world = new World(planned(BUILT));
    const change = world.change(planned(onPort(9000)));
    assert.deepEqual(change.moves["app-dc1-1"], {
      former: [8080],
      words: "port 8080 to 9000",
      due: true,
      open: true,
    });
    assert.equal(change.after["app-dc1-1"], "port 8080 to 9000");
    assert.deepEqual(change.pause, { words: "port 8080 to 9000", due: true });
    assert.equal(change.after["lb-dc1"], undefined);
    assert.equal(world.up(onPort(9000)), 3 + 3 + 1 + 3);
    world.settledOn(onPort(9000));
    assert.equal(world.up(onPort(9000)), 0);
  });

  test("an unchanged port needs no transition", () => {
    const { moves, pause } = new World(planned(BUILT)).change(planned(BUILT));
    assert.deepEqual([moves, pause], [{}, undefined]);
  });

  test("the port can be changed back and forth repeatedly", () => {
    const world = new World(planned(BUILT));
    for (const port of [9000, 8080, 9000, 9001]) {
      assert.equal(world.up(onPort(port)), 10);
      world.settledOn(onPort(port));
      assert.equal(world.up(onPort(port)), 0);
    }
  });

  everywhere("changing the port", onPort(9000), { onwards: onPort(9000), back: BUILT, elsewhere: onPort(9001) });
});

describe("changing an application's concurrent request limit", () => {
  const more = { ...BUILT, processes: 8 };

  test("an increase updates the applications before the load balancers", () => {
    const world = new World(planned(BUILT));
    const change = world.change(planned(more));
    assert.equal(change.moves["app-dc1-1"]?.words, "24 to 96 requests at a time");
    assert.equal(change.moves["lb-dc1"], undefined);
    assert.equal(world.up(more), 3 + 3 + 1 + 3);
    world.settledOn(more);
    assert.equal(world.up(more), 0);
  });

  test("a decrease updates the load balancers, pauses, and then updates the applications", () => {
    const world = new World(planned(more));
    const change = world.change(planned(BUILT));
    assert.deepEqual([change.moves, change.pause], [{}, { words: "96 to 24 requests at a time", due: true }]);
    assert.equal(world.up(BUILT), 3 + 1 + 3);
    world.settledOn(BUILT);
    assert.equal(world.up(BUILT), 0);
  });

  test("load balancers never exceed the applications' capacity, for any settings and interrupted runs", () => {
    const setting = fc
      .record({ processes: fc.integer({ min: 1, max: 40 }), threads: fc.integer({ min: 6, max: 40 }) })
      .map((capacity): Setting => ({ ...BUILT, ...capacity }));
    const cut = fc.constantFrom<Cut | undefined>(undefined, "late", "early");
    const ended = fc.record({ setting, steps: fc.integer({ min: 1, max: 10 }), cut });
    fc.assert(
      fc.property(fc.array(ended, { minLength: 1, maxLength: 4 }), setting, (runs, last) => {
        const world = new World(planned(BUILT));
        for (const { setting: next, steps, cut } of runs)
          assert.notEqual(world.up(next, { steps, ...(cut && { cut }) }), undefined);
        converges(world, last, "final run");
      }),
      { numRuns: draws(20) },
    );
  });

  everywhere("raising the limit", more, { back: BUILT, elsewhere: { ...BUILT, processes: 1 } });
  everywhere("lowering the limit", { ...BUILT, processes: 1 }, { back: BUILT });
});

describe("changing settings that load balancers and backend servers share", () => {
  const port = { ...BUILT, databasePort: 3307 };
  const vip = { ...BUILT, internalVip: "198.51.100.2" };
  const ids = { ...BUILT, routerIds: { ipv4: 61, ipv6: 62, internal: 63 } };
  const primary: Setting = { ...BUILT, primary: "api" };
  const all: Setting = {
    ...port,
    ...vip,
    databasePort: 3307,
    readPort: 3316,
    routerIds: ids.routerIds,
    primary: "api",
    port: 9000,
    processes: 8,
  };
  const networks: Setting = { ...BUILT, network4: "203.0.113.0", network6: "2001:db8:46" };
  const [balancers, databases, apps] = [3, 3, 3];

  for (const [title, setting, steps, words] of [
    [
      "the database's port",
      port,
      balancers + apps + balancers + 1 + apps,
      {
        "lb-dc1": "the database also at 198.51.100.1:3306",
        "app-dc1-1": "database 198.51.100.1:3306 to 198.51.100.1:3307",
      },
    ],
    [
      "the internal VIP",
      vip,
      balancers + databases + apps + balancers + databases + 1 + apps,
      {
        "lb-dc1": "the database also at 198.51.100.1:3306, 198.51.100.1 also a gateway",
        "db-dc1": "gateway 198.51.100.1 to 198.51.100.2",
        "app-dc1-1": "gateway 198.51.100.1 to 198.51.100.2, database 198.51.100.1:3306 to 198.51.100.2:3306",
      },
    ],
    [
      "a port for readers",
      { ...BUILT, readPort: 3316 },
      balancers + apps + balancers + 1 + apps,
      { "lb-dc1": "readers at 198.51.100.1:3316", "app-dc1-1": "readers at 198.51.100.1:3316" },
    ],
    ["all router ids", ids, balancers + balancers, { "lb-dc1": "INTERN as before" }],
    ["the primary VIP", primary, balancers, {}],
    [
      "the IPv6 prefix",
      { ...BUILT, network6: "2001:db8:46" },
      balancers + balancers + balancers,
      { "lb-dc1": "2001:db8:45:b::1 as well" },
    ],
    [
      "the external IPv4 network",
      { ...BUILT, network4: "203.0.113.0" },
      balancers + balancers + balancers,
      { "lb-dc1": "203.0.113.139 as well" },
    ],
    [
      "load balancer addresses within the same networks",
      { ...BUILT, given: 20 },
      balancers + balancers + balancers,
      { "lb-dc1": "203.0.113.139 and 2001:db8:45:b::1 as well" },
    ],
  ] as const) {
    test(`${title}: changing and reverting each take one run`, () => {
      const world = new World(planned(BUILT));
      const { moves } = world.change(planned(setting));
      for (const [id, said] of Object.entries(words)) assert.equal(moves[id]?.words, said);
      assert.equal(
        Object.keys(moves).filter((id) => id.endsWith("dc1") || id.endsWith("dc1-1")).length,
        Object.keys(words).length,
      );
      for (const each of [setting, BUILT, setting]) {
        assert.equal(world.up(each), steps);
        world.settledOn(each);
        assert.equal(world.up(each), 0);
      }
    });
  }

  test("the read port may become the write port, but the write port cannot become the read port in one run", () => {
    const world = new World(planned({ ...BUILT, readPort: 3316 }));
    assert.equal(world.up({ ...BUILT, databasePort: 3316, readPort: 3306 }), undefined);
    converges(world, { ...BUILT, databasePort: 3316 }, "without readers");
    converges(world, { ...BUILT, databasePort: 3316, readPort: 3306 }, "in two runs");
  });

  everywhere("changing several shared settings at once", all, {
    onwards: all,
    back: BUILT,
    elsewhere: { ...all, databasePort: 3308, readPort: 3317, routerIds: { ipv4: 71, ipv6: 62, internal: 73 } },
  });
  everywhere("changing both external networks", networks, {
    onwards: networks,
    back: BUILT,
    elsewhere: { ...networks, network6: "2001:db8:47" },
    "elsewhere with new router IDs": { ...networks, ...ids, network4: "203.0.113.0", network6: "2001:db8:47" },
  });
  const given: Setting = { ...BUILT, given: 20 };
  everywhere("changing load balancer addresses in both networks", given, {
    back: BUILT,
    elsewhere: { ...given, given: 30, network6: "2001:db8:46" },
  });
});

describe("upgrading the server scripts", () => {
  const newer: Setting = { ...BUILT, release: 2 };

  test("each server gets the scripts once, before its configuration files", () => {
    const world = new World(planned(BUILT));
    for (const each of [newer, BUILT]) {
      assert.equal(world.up(each), 3 + 3 + 3);
      world.settledOn(each);
      assert.equal(world.up(each), 0);
    }
  });

  everywhere("an upgrade", newer, { onwards: newer, back: BUILT });
  everywhere("an upgrade with a port change", { ...onPort(9000), release: 2 }, { back: BUILT });
});

/** Interrupts the change at every step, and tests that a following run converges on each of the next settings. */
function everywhere(what: string, to: Setting, ways: Record<string, Setting>): void {
  for (const [way, next] of Object.entries(ways)) {
    test(`${what}: after an interruption at any step, the next run converges without downtime (direction: ${way})`, () => {
      for (const cut of [undefined, "late", "early"] as const) {
        const whole = new World(planned(BUILT)).up(to)!;
        for (let steps = 1; steps <= whole; steps++) {
          const world = new World(planned(BUILT));
          world.up(to, { steps, ...(cut && { cut }) });
          converges(world, next, `${cut ?? "ended"} in step ${steps}`);
        }
      }
    });
  }
}

test("the cluster converges after any sequence of interrupted runs and stack files", () => {
  const setting = fc.record({
    port: fc.constantFrom(8080, 9000),
    processes: fc.constantFrom(1, 2, 8),
    threads: fc.constantFrom(12, 24),
    databasePort: fc.constantFrom(3306, 3307, 3308),
    readPort: fc.constantFrom(undefined, 3316, 3317),
    internalVip: fc.constantFrom("198.51.100.1", "198.51.100.2", "198.51.100.3"),
    routerIds: fc.record({
      ipv4: fc.constantFrom(51, 61, 71),
      ipv6: fc.constantFrom(52, 62, 72),
      internal: fc.constantFrom(53, 63, 73),
    }),
    primary: fc.constantFrom("www" as const, "api" as const),
    network4: fc.constantFrom("203.0.113.128" as const, "203.0.113.0" as const),
    network6: fc.constantFrom("2001:db8:45" as const, "2001:db8:46" as const, "2001:db8:47" as const),
    given: fc.constantFrom(undefined, 20, 30),
    release: fc.constantFrom(1, 2, 3),
  });
  const cut = fc.constantFrom<Cut | undefined>(undefined, "late", "early");
  const ended = fc.record({ setting, steps: fc.integer({ min: 1, max: 33 }), cut });
  fc.assert(
    fc.property(fc.array(ended, { minLength: 1, maxLength: 4 }), setting, (runs, last) => {
      const world = new World(planned(BUILT));
      let before = BUILT;
      for (const { setting: next, steps, cut } of runs)
        if (world.up(next, { steps, ...(cut && { cut }) }) !== undefined) before = next;
      // If the run is refused, follow the error's advice: first finish the interrupted run with its stack file.
      if (world.up(last) === undefined) converges(world, before, "with the previous stack file");
      converges(world, last, "final run");
    }),
    { numRuns: draws(20) },
  );
});

function converges(world: World, setting: Setting, when: string): void {
  assert.notEqual(world.up(setting), undefined, `${when}: the run must not be refused`);
  world.settledOn(setting);
  assert.equal(world.up(setting), 0, `${when}: a repeated run must change nothing`);
}
