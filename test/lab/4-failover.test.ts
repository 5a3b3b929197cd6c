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
 * New connections a second to each address; there are eight. Client, load balancers and applications share the tests' two cores: twice as many left
 * a sixth of them idle, and on a slower machine answers came too late.
 */
const RATE = 5;

/** Each goes another way through keepalived: a handover by priority, silence, and a master that goes on in isolation. */
const FAULTS = ["planned", "power-off", "datacenter-cut-off"];

/**
 * An answer has failed after 800 ms, so that a lost packet shows. Where this machine is itself a guest, and a quarter of its processors' time goes to
 * others, that can't be told from waiting for one: a trial is made again, twice at most, if all that is wrong with it is
 * requests that were left without an answer at such moments.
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
      t.diagnostic(`trial ${number} is made again: requests failed while others had this machine's processors`);
    }
  }

  for (const name of FAULTS) {
    test(`${name}: what was promised held, and all is as before`, async (t) => {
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
      if (name !== "planned") assert.ok(figures4.failed > 0 && figures6.failed > 0, "the fault was real");
      if (name === "power-off") assert.notEqual(trial.after.active, trial.record.active, "nothing moves back");
    });
  }

  test("databases that were all stopped, in order, return by themselves", async () => {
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

  test("afterwards there is nothing to change", async () => {
    await stack.up(["--refresh", "--expect-no-changes"]);
  });
});
