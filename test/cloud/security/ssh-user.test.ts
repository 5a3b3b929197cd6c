import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import { getLabStackStateFolder } from "../../../dev/harness/lab/paths.ts";
import { Fleet } from "../../../clients/ssh/fleet.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { killEngine } from "../harness/engine.ts";
import { snapshotServers } from "../harness/deployedResources.ts";
import { cluster, lab, STACK_NAME, openTestStack, stackFile } from "../harness/support.ts";
import { changeUnderLoad } from "../harness/underLoad.ts";
import { deployMonitorRelease, restoreSampleRelease } from "../../support/monitors/release.ts";
import { assertUpChangesNothing, ensureDeployed } from "../harness/ensureDeployed.ts";

describe("changing `ssh.user`", () => {
  const folder = temporaryFolder();

  before(async () => {
    await ensureDeployed(stackFile(), folder.path);
    await deployMonitorRelease(cluster);
  });
  after(async () => {
    await restoreSampleRelease(cluster);
    folder.remove();
  });

  const as = (user: string): StackFile => stackFile().set("ssh.user", user);

  /** Logs in to each server with the stack outputs, and returns the user name by server. */
  async function logins(stack: Stack): Promise<Map<string, string>> {
    const fleet = await Fleet.open(stack);
    try {
      const found = fleet.listServers().map(async (name): Promise<[string, string]> => {
        return [name, (await fleet.runOrThrow(name, "echo $SUDO_USER")).trim()];
      });
      return new Map(await Promise.all(found));
    } finally {
      await fleet.close();
    }
  }

  test("existing and new servers accept the new user, and no request fails", async (t) => {
    const before = await snapshotServers();
    const file = as("ops").set("appServers.app.perDatacenter", { dc1: 1, dc2: 2, dc3: 1 });
    const stack = await openTestStack(file, folder.path);
    const { output } = await changeUnderLoad(t, { name: "changing `ssh.user` and adding an application server" }, () =>
      stack.up(),
    );
    assert.match(output, /lb-dc1: the new SSH user or key is authorized; nothing stops/);
    const now = await snapshotServers();
    assert.ok(now.has("test-app-dc2-2"));
    for (const [name, id] of before) assert.equal(now.get(name), id);
    assert.deepEqual([...new Set((await logins(stack)).values())], ["ops"]);
    await stack.up(["--expect-no-changes"]);
  });

  test("after an interrupted change of the user, `up` works with either user", async (t) => {
    const back = await openTestStack(as("debian"), folder.path);
    let printed = "";
    const command = ["up", "--yes", "--skip-preview", "--stack", STACK_NAME, "--config-file", back.options.configFile!];
    const ended = back.pulumi(command, { echo: (text) => (printed += text) });
    await until(
      "the secrets push to the last load balancer",
      () => Promise.resolve(printed),
      (text) => text.includes("lb-dc1-secrets updating"),
      { seconds: 600, intervalMs: 20 },
    );
    // Avoid killing the engine while it writes the state.
    await until(
      "the push to start on the server",
      () => lab.ssh("test-lb-dc1", "test -d /var/lib/ha-cluster/incoming"),
      ({ code }) => code === 0,
      { intervalMs: 20 },
    );
    await killEngine(getLabStackStateFolder(STACK_NAME), STACK_NAME);
    assert.notEqual((await ended).code, 0);
    await back.runOrThrow(["cancel", "--yes", "--stack", STACK_NAME]);

    const onwards = await openTestStack(as("ops"), folder.path);
    await onwards.up();
    assert.deepEqual([...new Set((await logins(onwards)).values())], ["ops"]);
    await onwards.up(["--expect-no-changes"]);

    const stack = await openTestStack(stackFile(), folder.path);
    const { vrrpHistory } = await changeUnderLoad(
      t,
      { name: "restoring the original `ssh.user`", stops: { appServers: 1 } },
      () => stack.up(),
    );
    assert.equal(vrrpHistory.handovers, 0, "the VIPs must not move");
    assert.deepEqual([...new Set((await logins(stack)).values())], ["debian"]);
    await assertUpChangesNothing(stack);
  });
});
