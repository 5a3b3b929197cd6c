import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, test, type TestContext } from "node:test";
import { type LabDrillSetup, openLabDrillSetup } from "../../harness/labSetting";
import { faultByName } from "../../operations/faults";
import { conductDrill, type DrillResult } from "../../operations/measure/runTrial";
import { computeDrillMetrics } from "../../operations/measure/figures";
import { checkClusterHealth } from "../../operations/measure/health";
import { NO_REQUEST_FAILS, type Guarantee, checkGuarantees } from "../../operations/measure/guarantees";
import { until } from "../../clients/poll";
import type { Stack } from "../../clients/pulumi/stack";
import type { RequestAttempt } from "../../operations/traffic/gap";
import { groupFailures } from "../../operations/traffic/summary";
import { listed } from "./deployedResources";
import { cluster, lab, NAME, open, stackFile } from "./support";
import { temporaryFolder } from "../support/folder";
import { stolen, withReadings } from "../support/cpuSteal";

/**
 * New connections per second to each of the eight URLs. The client, load balancers and applications share two cores.
 * Twice this rate left the cores only one sixth idle, and caused timeouts on a slower machine.
 */
const RATE = 5;

/** Each fault tests a different path in keepalived: a priority handover, missing adverts and a partitioned master. */
const FAULTS = ["planned", "power-off", "datacenter-cut-off"];

/**
 * Requests time out after 800 ms, so that a lost packet counts as a failure. On a virtual machine with 25% CPU steal,
 * waiting for a CPU looks the same. A drill is therefore repeated, at most twice, if its only failures are timeouts
 * during such periods.
 */
const STARVED = { share: 0.25, trials: 3 };

describe("failover", () => {
  const folder = temporaryFolder();
  let stack: Stack;
  let setting: LabDrillSetup;

  before(async () => {
    stack = await open(stackFile(), folder.path);
    setting = await openLabDrillSetup(stack, lab, join(folder.path, `Pulumi.${NAME}.yaml`), folder.path);
  });
  after(async () => {
    await setting.fleet.close();
    folder.remove();
  });

  async function tried(t: TestContext, name: string): Promise<{ trial: DrillResult; broken: Guarantee[] }> {
    for (let number = 1; ; number++) {
      const health = (): Promise<string[]> =>
        checkClusterHealth(setting.fleet, setting.vips).then(({ problems }) => problems);
      await until("the cluster to be healthy", health, ({ length }) => length === 0, { seconds: 60, every: 500 });
      const conducted = (): Promise<DrillResult> =>
        conductDrill({ ...setting, hold: 8, perSecond: RATE }, faultByName(name));
      const { result: trial, readings } = await withReadings(conducted);
      const pledges = checkGuarantees(trial, computeDrillMetrics(trial.record), setting.advertInterval, 1000 / RATE);
      const broken = pledges.filter(({ held, speed }) => !held && speed === undefined);
      const starved = ({ at, late, milliseconds, error = "" }: RequestAttempt): boolean =>
        error.startsWith("no answer") && stolen(readings, at, at + late + milliseconds) >= STARVED.share;
      const excused =
        broken.map(({ text }) => text).join() === NO_REQUEST_FAILS &&
        trial.record.attempts.every((each) => each.ok || starved(each));
      if (!excused || number === STARVED.trials) return { trial, broken };
      t.diagnostic(`repeating trial ${number}: requests timed out during high CPU steal`);
    }
  }

  for (const name of FAULTS) {
    test(`${name}: all failover guarantees are met, and the cluster recovers`, async (t) => {
      const { trial, broken } = await tried(t, name);
      const { bySchemes: ipv4, ...figures4 } = computeDrillMetrics(trial.record).ipv4!;
      const { bySchemes: ipv6, ...figures6 } = computeDrillMetrics(trial.record).ipv6!;
      const { twoMasters, apart, heal, gateway } = computeDrillMetrics(trial.record);
      t.diagnostic(JSON.stringify({ ipv4: figures4, ipv6: figures6, gateway, twoMasters, apart, heal }));
      assert.deepEqual(
        [ipv4, ipv6].map((each) => Object.keys(each)),
        [
          ["http", "https"],
          ["http", "https"],
        ],
      );
      const seen = groupFailures(trial.record.attempts).map((each) => JSON.stringify(each));
      const said = [...broken.map(({ text }) => `broken: ${text}`), ...trial.after.problems, ...seen];
      assert.equal(broken.length, 0, [...said, `fault at ${trial.record.began}`].join("\n"));
      if (name !== "planned") assert.ok(figures4.failed > 0 && figures6.failed > 0, "the fault must cause failures");
      if (name === "power-off") assert.notEqual(trial.after.active, trial.record.active, "VIPs must not fail back");
    });
  }

  test("Galera restarts automatically after a clean shutdown of all nodes", async () => {
    const all = cluster.databases;
    for (const name of all) await lab.openstackDo("server", "stop", name);
    const states = async (): Promise<string[]> =>
      (await listed()).filter(({ name }) => all.includes(name)).map(({ status }) => status);
    const reached = (state: string) => (seen: string[]) => seen.every((each) => each === state);
    await until("all databases to be off", states, reached("SHUTOFF"), { seconds: 120, every: 1000 });
    await lab.openstackDo("server", "start", ...all);
    await until(
      "a row to be written and read again",
      () => cluster.writeAndReadAcrossDatacenters("return").then(Boolean, () => false),
      Boolean,
      { seconds: 180, every: 1000 },
    );
  });

  test("the failovers cause no drift", async () => {
    await stack.up(["--refresh", "--expect-no-changes"]);
  });
});
