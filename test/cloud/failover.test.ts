import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, test, type TestContext } from "node:test";
import { type LabDrillSetup, openLabDrillSetup } from "../../dev/harness/labSetting.ts";
import { faultByName } from "../../commands/drill/faults/index.ts";
import { conductDrill, type DrillResult } from "../../commands/drill/runTrial.ts";
import { computeDrillMetrics } from "../../commands/drill/figures.ts";
import { checkClusterHealth } from "../../commands/drill/health.ts";
import {
  NO_FAILED_REQUESTS_TEXT,
  type FailoverGuaranteeResult,
  checkFailoverGuarantees,
} from "../../commands/drill/guarantees.ts";
import { until } from "../../clients/process/poll.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import type { RequestAttempt } from "../../commands/drill/traffic/gap.ts";
import { groupFailures } from "../../dev/harness/summarizeAttempts.ts";
import { lab, STACK_NAME, openTestStack, stackFile } from "./harness/support.ts";
import { temporaryFolder } from "../support/folder.ts";
import { stolenCpuFraction, withCpuReadings } from "../support/cpuSteal.ts";

/**
 * New connections per second to each of the eight URLs. The client, load balancers and applications share two cores.
 * Twice this rate left the cores only one sixth idle, and caused timeouts on a slower machine.
 */
const RATE = 5;

/** How long each fault lasts. */
const HOLD_SECONDS = 8;

/** Each fault tests a different path in keepalived: a priority handover, missing adverts and a partitioned master. */
const FAULTS = ["planned", "power-off", "datacenter-cut-off"];

/**
 * Requests time out after 800 ms, so that a lost packet counts as a failure. On a virtual machine with 25% CPU steal,
 * waiting for a CPU looks the same. A drill is therefore repeated, at most twice, if its only failures are timeouts
 * during such periods.
 */
const CPU_STEAL_RETRY = { share: 0.25, trials: 3 };

/** Lists the URLs and pinged addresses that never answered in the second half of the fault. */
function listAddressesStillDown({ attempts, pings, startedAt, healed }: DrillResult["record"]): string[] {
  const from = startedAt + (HOLD_SECONDS / 2) * 1000;
  // `healed` is recorded only when the fault has been reverted everywhere, which takes seconds for a power failure.
  const to = Math.min(healed, startedAt + HOLD_SECONDS * 1000) - 500;
  const all = [...attempts, ...pings];
  const answered = all.filter(
    ({ ok, at, sendDelayMs, milliseconds }) => ok && at >= from && at + sendDelayMs + milliseconds < to,
  );
  return [...new Set(all.map(({ url }) => url))].filter((url) => !answered.some((each) => each.url === url));
}

describe("failover", () => {
  const folder = temporaryFolder();
  let stack: Stack;
  let setting: LabDrillSetup;

  before(async () => {
    stack = await openTestStack(stackFile(), folder.path);
    setting = await openLabDrillSetup(stack, lab, join(folder.path, `Pulumi.${STACK_NAME}.yaml`), folder.path);
  });
  after(async () => {
    await setting.fleet.close();
    folder.remove();
  });

  async function drillWithRetries(
    t: TestContext,
    name: string,
  ): Promise<{ trial: DrillResult; broken: FailoverGuaranteeResult[] }> {
    for (let number = 1; ; number++) {
      const health = (): Promise<string[]> =>
        checkClusterHealth(setting.fleet, setting.vips).then(({ problems }) => problems);
      await until("the cluster to be healthy", health, ({ length }) => length === 0, { seconds: 60, intervalMs: 500 });
      const conducted = (): Promise<DrillResult> =>
        conductDrill({ ...setting, hold: HOLD_SECONDS, perSecond: RATE }, faultByName(name));
      const { result: trial, readings } = await withCpuReadings(conducted);
      const guarantees = checkFailoverGuarantees(
        trial,
        computeDrillMetrics(trial.record),
        setting.advertInterval,
        1000 / RATE,
      );
      // Time limits depend on the load of the machine, so `npm run bench:failover` judges them.
      const broken = guarantees.filter(({ isMet, speed }) => !isMet && speed === undefined);
      const starved = ({ at, sendDelayMs, milliseconds, error = "" }: RequestAttempt): boolean =>
        error.startsWith("no answer") &&
        stolenCpuFraction(readings, at, at + sendDelayMs + milliseconds) >= CPU_STEAL_RETRY.share;
      const excused =
        broken.map(({ text }) => text).join() === NO_FAILED_REQUESTS_TEXT &&
        trial.record.attempts.every((each) => each.ok || starved(each));
      if (!excused || number === CPU_STEAL_RETRY.trials) return { trial, broken };
      t.diagnostic(`repeating trial ${number}: requests timed out during high CPU steal`);
    }
  }

  for (const name of FAULTS) {
    test(`${name}: every address serves while the fault lasts, and the cluster recovers`, async (t) => {
      const { trial, broken } = await drillWithRetries(t, name);
      const { byScheme: ipv4, ...figures4 } = computeDrillMetrics(trial.record).ipv4!;
      const { byScheme: ipv6, ...figures6 } = computeDrillMetrics(trial.record).ipv6!;
      const { splitBrainMs, familiesSplitMs, heal, gateway } = computeDrillMetrics(trial.record);
      t.diagnostic(JSON.stringify({ ipv4: figures4, ipv6: figures6, gateway, splitBrainMs, familiesSplitMs, heal }));
      assert.deepEqual(
        [ipv4, ipv6].map((each) => Object.keys(each)),
        [
          ["http", "https"],
          ["http", "https"],
        ],
      );
      const seen = groupFailures(trial.record.attempts).map((each) => JSON.stringify(each));
      const said = [...broken.map(({ text }) => `broken: ${text}`), ...trial.finalHealth.problems, ...seen];
      assert.equal(broken.length, 0, [...said, `fault at ${trial.record.startedAt}`].join("\n"));
      assert.deepEqual(listAddressesStillDown(trial.record), [], seen.join("\n"));
      if (name !== "planned") assert.ok(figures4.failed > 0 && figures6.failed > 0, "the fault must cause failures");
      if (name === "power-off")
        assert.notEqual(trial.finalHealth.active, trial.record.active, "VIPs must not fail back");
    });
  }

  test("after the IPv6 rollout and the failovers, `up --refresh` changes nothing", async () => {
    await stack.up(["--refresh", "--expect-no-changes"]);
  });
});
