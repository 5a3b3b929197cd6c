import assert from "node:assert/strict";
import { after, before, test, describe } from "node:test";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { snapshotServers } from "../harness/deployedResources.ts";
import { assertUpChangesNothing, ensureDeployed } from "../harness/ensureDeployed.ts";
import {
  assertStateMatchesCloud,
  interruptAndRecover,
  isServerDeleting,
  recoverRun,
  serverExists,
} from "../harness/interruptRun.ts";
import { lab, STACK_NAME, openTestStack, stackFile, runCli } from "../harness/support.ts";
import { upWithOverwrite } from "../harness/upWithOverwrite.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";

const RECREATED_SERVER = `${STACK_NAME}-app-dc1-1`;

describe("a state backup from before three servers were added and one was recreated", () => {
  const folder = temporaryFolder();
  let stack: Stack;
  let backup: string;

  before(async () => {
    stack = await ensureDeployed(stackFile(), folder.path);
    backup = await stack.runOrThrow(["stack", "export", "--stack", STACK_NAME]);
    stack = await openTestStack(stackFile().set("appServers.app.perDatacenter", 2), folder.path);
  });
  after(() => folder.remove());

  test("after an interrupted scale-up, `recover run` removes the lock and imports the new servers", async (t) => {
    const { output } = await withoutFailedRequests(t, async () => {
      const said = await interruptAndRecover(stack, {
        at: /Instance app-dc1-2 creating/,
        once: () => serverExists(stack, `${STACK_NAME}-app-dc1-2`),
      });
      await stack.up();
      return said;
    });
    assert.match(
      output,
      /A run of this stack was interrupted while creating app-.*Run: ha-cluster recover run --stack test/,
    );
    assert.match(output, /^server app-dc1-2: found in the cloud \(\S+\), importing it into the state$/m);
    assert.match(
      output,
      /\(pid \d+\) has held the stack lock since .*, but that process has exited\. Removing the lock/,
    );
    assert.equal((await snapshotServers()).size, 12);
  });

  test("`verify` reports the outdated state, and `recover run` updates it without recreating a server", async (t) => {
    await lab.runOpenStackCommand("server", "delete", "--wait", RECREATED_SERVER);
    await stack.up(["--refresh"]);
    const originalServers = await snapshotServers();
    await stack.runOrThrow(["stack", "import", "--stack", STACK_NAME], { input: backup });
    const { output } = await withoutFailedRequests(t, async () => {
      const { code, stdout, stderr } = await runCli("verify", stack, "--repair");
      assert.equal(code, 1, stdout + stderr);
      const said = await recoverRun(stack);
      await upWithOverwrite(stack, "state", ["--refresh"]);
      return stdout + stderr + said;
    });
    assert.match(
      output,
      /DRIFT +stack +state +a run was interrupted or is still in progress, or the state is outdated: server app-dc1-1: \S+ no longer exists/,
    );
    assert.match(output, /^Repair refused: run ha-cluster recover run first/m);
    assert.match(output, /^The Pulumi state was older than the cloud/m);
    assert.deepEqual(await snapshotServers(), originalServers);
    await assertStateMatchesCloud(stack);
    await stack.up(["--expect-no-changes"]);
  });

  test("after an interrupted scale-down, `recover run` removes the deleted servers from the state", async (t) => {
    stack = await openTestStack(stackFile(), folder.path);
    const { output } = await withoutFailedRequests(t, async () => {
      const said = await interruptAndRecover(stack, {
        at: /Instance app-dc2-2 deleting/,
        once: () => isServerDeleting(stack, `${STACK_NAME}-app-dc2-2`),
      });
      await stack.up();
      return said;
    });
    assert.match(
      output,
      /^Removed from the state because they no longer exist in the cloud: .*\bapp-dc2-2\b.*\. Run `pulumi up` to recreate/m,
    );
    await assertStateMatchesCloud(stack);
    await assertUpChangesNothing(stack);
  });
});
