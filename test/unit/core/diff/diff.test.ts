import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { fc, sampleSlowCases, scaledRunCount } from "../../../support/randomCases.ts";
import { INITIAL_SETTINGS, planForSettings, type RolloutSettings } from "../../../support/rolloutSettings.ts";
import { type InterruptionTiming, SimulatedCluster } from "../../../support/rolloutSimulation.ts";

const onPort = (port: number): RolloutSettings => ({ ...INITIAL_SETTINGS, port });

describe("changing an application's port", () => {
  test("one run updates the applications, the load balancers, and the applications again", () => {
    const world = new SimulatedCluster(planForSettings(INITIAL_SETTINGS));
    const change = world.change(planForSettings(onPort(9000)));
    const { deployedBundle, ...transition } = change.transitions["app-dc1-1"]!;
    assert.match(deployedBundle!, /^LISTEN_PORT=8080$/m);
    assert.deepEqual(transition, {
      previousPorts: [8080],
      label: "port 8080 to 9000",
      isDue: true,
      open: true,
    });
    assert.equal(change.pushTriggers.config["app-dc1-1"], "port 8080 to 9000");
    assert.deepEqual(change.pause, { label: "port 8080 to 9000", isDue: true });
    assert.equal(change.pushTriggers.config["lb-dc1"], undefined);
    assert.equal(world.up(onPort(9000)), 3 + 3 + 1 + 3);
    world.assertConvergedOn(onPort(9000));
    assert.equal(world.up(onPort(9000)), 0);
  });

  test("an unchanged port needs no transition", () => {
    const { transitions, pause } = new SimulatedCluster(planForSettings(INITIAL_SETTINGS)).change(
      planForSettings(INITIAL_SETTINGS),
    );
    assert.deepEqual([transitions, pause], [{}, undefined]);
  });

  test("the port can be changed back and forth repeatedly", () => {
    const world = new SimulatedCluster(planForSettings(INITIAL_SETTINGS));
    for (const port of [9000, 8080, 9000, 9001]) {
      assert.equal(world.up(onPort(port)), 10);
      world.assertConvergedOn(onPort(port));
      assert.equal(world.up(onPort(port)), 0);
    }
  });

  testInterruptionAtEveryStep("changing the port", onPort(9000), {
    onwards: onPort(9000),
    back: INITIAL_SETTINGS,
    elsewhere: onPort(9001),
  });
});

test("changing the number of processes updates only the applications", () => {
  const more = { ...INITIAL_SETTINGS, processes: 8 };
  const world = new SimulatedCluster(planForSettings(INITIAL_SETTINGS));
  for (const settings of [more, INITIAL_SETTINGS]) {
    assert.equal(world.up(settings), 3);
    world.assertConvergedOn(settings);
  }
});

describe("changing settings that load balancers and backend servers share", () => {
  const port = { ...INITIAL_SETTINGS, databasePort: 3307 };
  const vip = { ...INITIAL_SETTINGS, internalVip: "198.51.100.2" };
  const ids = { ...INITIAL_SETTINGS, routerIds: { ipv4: 61, ipv6: 62, internal: 63 } };
  const primary: RolloutSettings = { ...INITIAL_SETTINGS, primary: "api" };
  const all: RolloutSettings = {
    ...port,
    ...vip,
    databasePort: 3307,
    readPort: 3316,
    routerIds: ids.routerIds,
    primary: "api",
    port: 9000,
    processes: 8,
  };
  const networks: RolloutSettings = { ...INITIAL_SETTINGS, network4: "203.0.113.0", network6: "2001:db8:46" };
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
      { ...INITIAL_SETTINGS, readPort: 3316 },
      balancers + apps + balancers + 1 + apps,
      { "lb-dc1": "readers at 198.51.100.1:3316", "app-dc1-1": "readers at 198.51.100.1:3316" },
    ],
    ["all router ids", ids, balancers + balancers, { "lb-dc1": "INTERN as before" }],
    ["the primary VIP", primary, balancers, {}],
    [
      "the IPv6 prefix",
      { ...INITIAL_SETTINGS, network6: "2001:db8:46" },
      balancers + balancers + balancers,
      { "lb-dc1": "2001:db8:45:b::1 as well" },
    ],
    [
      "the external IPv4 network",
      { ...INITIAL_SETTINGS, network4: "203.0.113.0" },
      balancers + balancers + balancers,
      { "lb-dc1": "203.0.113.139 as well" },
    ],
    [
      "load balancer addresses within the same networks",
      { ...INITIAL_SETTINGS, given: 20 },
      balancers + balancers + balancers,
      { "lb-dc1": "203.0.113.139 and 2001:db8:45:b::1 as well" },
    ],
  ] as const) {
    test(`${title}: changing and reverting each take one run`, () => {
      const world = new SimulatedCluster(planForSettings(INITIAL_SETTINGS));
      const { transitions } = world.change(planForSettings(setting));
      for (const [id, said] of Object.entries(words)) assert.equal(transitions[id]?.label, said);
      assert.equal(
        Object.keys(transitions).filter((id) => id.endsWith("dc1") || id.endsWith("dc1-1")).length,
        Object.keys(words).length,
      );
      for (const each of [setting, INITIAL_SETTINGS, setting]) {
        assert.equal(world.up(each), steps);
        world.assertConvergedOn(each);
        assert.equal(world.up(each), 0);
      }
    });
  }

  test("the read port may become the write port, but the write port cannot become the read port in one run", () => {
    const world = new SimulatedCluster(planForSettings({ ...INITIAL_SETTINGS, readPort: 3316 }));
    assert.equal(world.up({ ...INITIAL_SETTINGS, databasePort: 3316, readPort: 3306 }), undefined);
    assertConverges(world, { ...INITIAL_SETTINGS, databasePort: 3316 }, "without readers");
    assertConverges(world, { ...INITIAL_SETTINGS, databasePort: 3316, readPort: 3306 }, "in two runs");
  });

  testInterruptionAtEveryStep("changing several shared settings at once", all, {
    onwards: all,
    back: INITIAL_SETTINGS,
    elsewhere: { ...all, databasePort: 3308, readPort: 3317, routerIds: { ipv4: 71, ipv6: 62, internal: 73 } },
  });
  testInterruptionAtEveryStep("changing both external networks", networks, {
    onwards: networks,
    back: INITIAL_SETTINGS,
    elsewhere: { ...networks, network6: "2001:db8:47" },
    "elsewhere with new router IDs": { ...networks, ...ids, network4: "203.0.113.0", network6: "2001:db8:47" },
  });
  const given: RolloutSettings = { ...INITIAL_SETTINGS, given: 20 };
  testInterruptionAtEveryStep("changing load balancer addresses in both networks", given, {
    back: INITIAL_SETTINGS,
    elsewhere: { ...given, given: 30, network6: "2001:db8:46" },
  });
});

describe("upgrading the server scripts", () => {
  const newer: RolloutSettings = { ...INITIAL_SETTINGS, release: 2 };

  test("each server gets the scripts once, before its configuration files", () => {
    const world = new SimulatedCluster(planForSettings(INITIAL_SETTINGS));
    for (const each of [newer, INITIAL_SETTINGS]) {
      assert.equal(world.up(each), 3 + 3 + 3);
      world.assertConvergedOn(each);
      assert.equal(world.up(each), 0);
    }
  });

  testInterruptionAtEveryStep("an upgrade", newer, { onwards: newer, back: INITIAL_SETTINGS });
  testInterruptionAtEveryStep(
    "an upgrade with a port change",
    { ...onPort(9000), release: 2 },
    { back: INITIAL_SETTINGS },
  );
});

/**
 * Interrupts the change, and tests that a following run converges on each of the next settings.
 * `npm test` tries a sample of the steps, and the long suite tries every step.
 */
function testInterruptionAtEveryStep(what: string, to: RolloutSettings, ways: Record<string, RolloutSettings>): void {
  for (const [way, next] of Object.entries(ways)) {
    test(`${what}: after an interruption at any step, the next run converges without downtime (direction: ${way})`, () => {
      const built = planForSettings(INITIAL_SETTINGS);
      const interruptions = Array.from({ length: new SimulatedCluster(built).up(to)! }).flatMap((_, index) =>
        ([undefined, "late", "early"] as const).map((cut) => ({ steps: index + 1, cut })),
      );
      for (const interruption of sampleSlowCases(interruptions)) {
        const world = new SimulatedCluster(built);
        world.up(to, interruption);
        assertConverges(world, next, `${interruption.cut ?? "ended"} in step ${interruption.steps}`);
      }
    });
  }
}

test("the cluster converges after any sequence of interrupted runs and stack files", async () => {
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
  const cut = fc.constantFrom<InterruptionTiming | undefined>(undefined, "late", "early");
  const ended = fc.record({ setting, steps: fc.integer({ min: 1, max: 33 }), cut });
  await fc.assert(
    fc.property(fc.array(ended, { minLength: 1, maxLength: 4 }), setting, (runs, last) => {
      const world = new SimulatedCluster(planForSettings(INITIAL_SETTINGS));
      let before = INITIAL_SETTINGS;
      for (const { setting: next, steps, cut } of runs)
        if (world.up(next, { steps, ...(cut && { cut }) }) !== undefined) before = next;
      // If the run is refused, follow the error's advice: first finish the interrupted run with its stack file.
      if (world.up(last) === undefined) assertConverges(world, before, "with the previous stack file");
      assertConverges(world, last, "final run");
    }),
    { numRuns: scaledRunCount(20) },
  );
});

function assertConverges(world: SimulatedCluster, setting: RolloutSettings, when: string): void {
  assert.notEqual(world.up(setting), undefined, `${when}: the run must not be refused`);
  world.assertConvergedOn(setting);
  assert.equal(world.up(setting), 0, `${when}: a repeated run must change nothing`);
}
