import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { requestFromClient } from "../../../dev/harness/http.ts";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { createFlavor, removeFlavor } from "../harness/flavors.ts";
import { snapshotServers } from "../harness/deployedResources.ts";
import { cluster, lab, STACK_NAME, openTestStack, stackFile, runCli } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { assertUpChangesNothing, ensureDeployed } from "../harness/ensureDeployed.ts";

const LARGER_FLAVOR = "ha-cluster-test-wider";
/** A flavor that is too large for every hypervisor. */
const OVERSIZED_FLAVOR = "ha-cluster-test-hugest";

const [LOAD_BALANCER, DATABASE] = ["test-lb-dc2", "test-db-dc2"];

describe("a resize that fails", () => {
  const folder = temporaryFolder();
  const token = "written-before-the-resize";
  const stackOf = (file: StackFile): Promise<Stack> => openTestStack(file, folder.path);

  before(async () => {
    await createFlavor(LARGER_FLAVOR, 3072);
    await createFlavor(OVERSIZED_FLAVOR, 9_999_999);
    await ensureDeployed(stackFile(), folder.path);
    await cluster.writeAndReadAcrossDatacenters(token);
  });
  after(async () => {
    folder.remove();
    for (const name of [LARGER_FLAVOR, OVERSIZED_FLAVOR]) await removeFlavor(name);
  });

  const inDc2 = (flavor: string): Record<string, string> => ({ dc1: "m1.small", dc2: flavor, dc3: "m1.small" });

  async function assertUpFails(stack: Stack, words: RegExp): Promise<string> {
    const args = ["up", "--yes", "--skip-preview", "--stack", STACK_NAME, "--config-file", stack.options.configFile!];
    const { code, stdout, stderr } = await stack.pulumi(args);
    assert.notEqual(code, 0);
    assert.match(stdout + stderr, words);
    return stdout + stderr;
  }

  async function refresh(stack: Stack): Promise<void> {
    const args = ["refresh", "--yes", "--skip-preview", "--stack", STACK_NAME];
    await stack.runOrThrow([...args, "--config-file", stack.options.configFile!]);
  }

  async function flavorOf(name: string): Promise<string> {
    return JSON.stringify((await lab.queryOpenStack<{ flavor: unknown }>("server", "show", name)).flavor);
  }

  async function hardReboot(name: string): Promise<void> {
    await lab.runOpenStackCommand("server", "reboot", "--hard", name);
    await until(
      `${name} to be active`,
      () => lab.queryOpenStack<{ status: string }>("server", "show", name),
      ({ status }) => status === "ACTIVE",
      { seconds: 60 },
    );
    await until(
      `${name} to accept SSH connections`,
      () => lab.ssh(name, "true"),
      ({ code }) => code === 0,
      { seconds: 90 },
    );
  }

  /** Asserts that the servers and the data are unchanged, and that `up` and `verify` find no difference. */
  async function assertClusterIntact(before: Map<string, string>): Promise<void> {
    const stack = await stackOf(stackFile());
    assert.deepEqual(await snapshotServers(), before);
    const { status, body } = await requestFromClient(lab, cluster.url("ipv4", `/rows/${token}`));
    assert.equal(status, 200, body);
    for (const name of cluster.databases)
      assert.match(await lab.sshOrThrow(name, "mariadb -BNe \"SHOW STATUS LIKE 'wsrep_cluster_size'\""), /3/, name);
    await assertUpChangesNothing(stack);
    const { code, stdout, stderr } = await runCli("verify", stack);
    assert.equal(code, 0, stdout + stderr);
  }

  test("if Nova refuses a resize, the database keeps its flavor, and the old stack file deploys after a refresh", async (t) => {
    const before = await snapshotServers();
    await withoutFailedRequests(
      t,
      async () => {
        const stack = await stackOf(stackFile().set("database.flavor", inDc2(OVERSIZED_FLAVOR)));
        await assertUpFails(stack, /db-dc2[^]*unexpected state 'ACTIVE', wanted target 'VERIFY_RESIZE'/);
        assert.match(await flavorOf(DATABASE), /m1\.small/);
        const old = await stackOf(stackFile());
        const said = await assertUpFails(old, /resizing test-db-dc2 to ha-cluster-test-hugest failed/);
        assert.match(
          said,
          /it still has m1\.small\n\s+→ .*`pulumi refresh`, then run `pulumi up` with either the new or the old flavor/,
        );
        await refresh(old);
        return old.up();
      },
      { path: "/" },
    );
    await assertClusterIntact(before);
  });

  test("after a resize ends in ERROR, `up` can continue with either the new or the old flavor", async (t) => {
    const before = await snapshotServers();
    const wide = (): Promise<Stack> =>
      stackOf(
        stackFile()
          .set("loadBalancers", { flavor: inDc2(LARGER_FLAVOR) })
          .set("database.flavor", inDc2(LARGER_FLAVOR)),
      );
    await withoutFailedRequests(
      t,
      async () => {
        await lab.failNextServerAction(LOAD_BALANCER, "resize");
        let stack = await wide();
        await assertUpFails(stack, /lb-dc2[^]*ERROR/);
        assert.match(await flavorOf(DATABASE), /m1\.small/, "the next server must not be resized");
        await hardReboot(LOAD_BALANCER);
        await refresh(stack);

        await lab.failNextServerAction(DATABASE, "resize");
        await assertUpFails(stack, /db-dc2[^]*ERROR/);
        assert.match(
          await flavorOf(LOAD_BALANCER),
          new RegExp(LARGER_FLAVOR),
          "the second run must apply the new flavor",
        );
        await hardReboot(DATABASE);
        stack = await stackOf(stackFile());
        await refresh(stack);
        const output = await stack.up();
        assert.match(await flavorOf(LOAD_BALANCER), /m1\.small/);
        assert.match(await flavorOf(DATABASE), /m1\.small/);
        return output;
      },
      { path: "/" },
    );
    await assertClusterIntact(before);
  });
});
