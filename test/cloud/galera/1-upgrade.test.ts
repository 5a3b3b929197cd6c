import assert from "node:assert/strict";
import { test } from "node:test";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { appShellIn } from "../harness/application.ts";
import { assertNoProgramIsMissing } from "../harness/bareImage.ts";
import { snapshotServers } from "../harness/deployedResources.ts";
import { describeStep, openJourneyStack } from "../harness/journey.ts";
import { cluster } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { checkOutRelease } from "../upgrades/checkOutRelease.ts";
import { backUpWithRelease, finishUpgradeWithPatch } from "../upgrades/testUpgradeFrom.ts";
import { WRITE_TRAFFIC, galeraJourney, prepareGaleraStack, waitForRow } from "./galeraJourney.ts";
const { checkout } = checkOutRelease("4de125c0");

async function buildWithLastRelease(): Promise<void> {
  const stack = await prepareGaleraStack(checkout);
  await stack.up();
  await cluster.writeAndReadAcrossDatacenters("before-the-upgrade");
  await backUpWithRelease(stack);
}

const journey = { ...galeraJourney, build: buildWithLastRelease };

describeStep(import.meta.filename, "a cluster that 0.3.0 built from the bare image", journey, () => {
  test("the upgrade replaces no server, fails no request and loses no write", async (t) => {
    const [stack, servers] = [await openJourneyStack(), await snapshotServers()];
    const upgrade = () => withoutFailedRequests(t, () => stack.up(), WRITE_TRAFFIC);
    assert.equal(await countLostWrites(t, "galera", appShellIn("dc1"), upgrade), 0);
    assert.deepEqual(await snapshotServers(), servers);
    await waitForRow("before-the-upgrade", 200);
  });

  test("`patch` finishes the upgrade, and no script misses a program", async (t) => {
    const stack = await openJourneyStack();
    await finishUpgradeWithPatch(t, stack, "galera");
    await assertNoProgramIsMissing(stack);
  });
});
