import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { StackFile } from "../../harness/stackFile";
import { getLabStackStateFolder } from "../../clients/lab/paths";
import { Fleet } from "../../clients/ssh/fleet";
import { until } from "../../clients/poll";
import type { Stack } from "../../clients/pulumi/stack";
import { temporaryFolder } from "../support/folder";
import { killEngine } from "../lab/engine";
import { servers } from "../lab/deployedResources";
import { cluster, lab, NAME, open, stackFile } from "../lab/support";
import { throughout } from "../lab/underLoad";
import { deploy, withdraw } from "../monitors/release";

describe("changing `ssh.user`", () => {
  const folder = temporaryFolder();

  before(() => deploy(cluster));
  after(async () => {
    await withdraw(cluster);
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
    const before = await servers();
    const file = as("ops").set("appServers.app.perDatacenter", { dc1: 1, dc2: 2, dc3: 1 });
    const stack = await open(file, folder.path);
    const { output } = await throughout(t, { name: "changing `ssh.user` and adding an application server" }, () =>
      stack.up(),
    );
    assert.match(output, /lb-dc1: the new SSH user or key is authorized; nothing stops/);
    const now = await servers();
    assert.ok(now.has("test-app-dc2-2"));
    for (const [name, id] of before) assert.equal(now.get(name), id);
    assert.deepEqual([...new Set((await logins(stack)).values())], ["ops"]);
    await stack.up(["--expect-no-changes"]);
  });

  test("after an interrupted change of the user, `up` works with either user", async (t) => {
    const back = await open(as("debian"), folder.path);
    let printed = "";
    const command = ["up", "--yes", "--skip-preview", "--stack", NAME, "--config-file", back.options.configFile!];
    const ended = back.pulumi(command, { echo: (text) => (printed += text) });
    await until(
      "the secrets push to the last load balancer",
      () => Promise.resolve(printed),
      (text) => text.includes("lb-dc1-secrets updating"),
      { seconds: 120, every: 20 },
    );
    // As in locks.test.ts, avoid killing the engine while it writes the state.
    await until(
      "the push to start on the server",
      () => lab.ssh("test-lb-dc1", "test -d /var/lib/ha-cluster/incoming"),
      ({ code }) => code === 0,
      { every: 20 },
    );
    await killEngine(getLabStackStateFolder(NAME), NAME);
    assert.notEqual((await ended).code, 0);
    await back.runOrThrow(["cancel", "--yes", "--stack", NAME]);

    const onwards = await open(as("ops"), folder.path);
    await onwards.up();
    assert.deepEqual([...new Set((await logins(onwards)).values())], ["ops"]);
    await onwards.up(["--expect-no-changes"]);

    const stack = await open(stackFile(), folder.path);
    const { mastership } = await throughout(
      t,
      { name: "restoring the original `ssh.user`", stops: { appServers: 1 } },
      () => stack.up(),
    );
    assert.equal(mastership.handovers, 0, "the VIPs must not move");
    assert.deepEqual([...new Set((await logins(stack)).values())], ["debian"]);
    await stack.up(["--expect-no-changes"]);
  });
});
