import assert from "node:assert/strict";
import { test } from "node:test";
import { buildLocalAptRepositoryScript } from "../../../dev/harness/packages.ts";
import { snapshotServers } from "../harness/deployedResources.ts";
import { describeStep, openJourneyStack } from "../harness/journey.ts";
import { lab, runCliOrFail } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { WRITE_TRAFFIC, galeraJourney, waitForNovaStatus } from "./galeraJourney.ts";
/** One server of each role. */
const SERVERS = ["test-lb-dc2", "test-db-dc2", "test-app-dc2-1"] as const;
const [LOAD_BALANCER, DATABASE] = SERVERS;

const readBootIds = () =>
  Promise.all(SERVERS.map((name) => lab.sshOrThrow(name, "cat /proc/sys/kernel/random/boot_id")));

async function readFlavor(name: string): Promise<string> {
  return JSON.stringify((await lab.queryOpenStack<{ flavor: unknown }>("server", "show", name)).flavor);
}

describeStep(import.meta.filename, "stopping servers for maintenance", galeraJourney, () => {
  test("`patch` updates and reboots a server of each role without a failed request", async (t) => {
    const [stack, bootIds] = [await openJourneyStack(), await readBootIds()];
    const update = buildLocalAptRepositoryScript([{ package: "hostname", suffix: "+patched" }]);
    await Promise.all(SERVERS.map((name) => lab.sshOrThrow(name, update)));
    const patch = () => runCliOrFail("patch", stack, "--only", ...SERVERS, "--reboot", "always", "--yes");
    await withoutFailedRequests(t, patch, { perSecond: 2 });
    for (const name of SERVERS) assert.match(await lab.sshOrThrow(name, "dpkg-query -W hostname"), /\+patched$/m);
    for (const id of await readBootIds()) assert.ok(!bootIds.includes(id));
    assert.match(await runCliOrFail("history", stack, "--limit", "1"), / patch .* ok\b/);
    await galeraJourney.checkHealth();
  });

  test("a resize that ends in ERROR stops the run, and the next run completes it without a failed request", async (t) => {
    const servers = await snapshotServers();
    const flavor = { dc1: "m1.small", dc2: "m1.medium", dc3: "m1.small" };
    const stack = await openJourneyStack((file) =>
      file.set("loadBalancers", { flavor }).set("database.flavor", flavor),
    );
    const resize = async (): Promise<string> => {
      await lab.failNextServerAction(LOAD_BALANCER, "resize");
      await assert.rejects(stack.up());
      await waitForNovaStatus(LOAD_BALANCER, "ERROR");
      assert.match(await readFlavor(DATABASE), /m1\.small/, "the next server must not be resized");
      await lab.runOpenStackCommand("server", "reboot", "--hard", LOAD_BALANCER);
      await waitForNovaStatus(LOAD_BALANCER, "ACTIVE");
      await lab.waitForFirstBoot(LOAD_BALANCER);
      await stack.runOrThrow(["refresh", "--yes", "--skip-preview", ...stack.stackArguments()]);
      return stack.up();
    };
    await withoutFailedRequests(t, resize, WRITE_TRAFFIC);
    for (const name of [LOAD_BALANCER, DATABASE]) assert.match(await readFlavor(name), /m1\.medium/, name);
    assert.deepEqual(await snapshotServers(), servers);
  });
});
