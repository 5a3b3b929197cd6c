import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { Stack } from "../../clients/pulumi/stack";
import { cutAndRecovered, everythingIsKnown, isLeaving, recovered } from "../lab/interruptRun";
import { upWhenTold } from "../lab/operators";
import { servers } from "../lab/deployedResources";
import { lab, NAME, open, stackFile, verb } from "../lab/support";
import { unnoticed } from "../lab/withoutFailedRequests";
import { temporaryFolder } from "../support/folder";

const REMADE = `${NAME}-app-dc1-1`;

describe("a state backup from before three servers were added and one was recreated", () => {
  const folder = temporaryFolder();
  let stack: Stack;
  let backup: string;

  before(async () => {
    stack = await open(stackFile(), folder.path);
    await stack.up();
    backup = await stack.runOrThrow(["stack", "export", "--stack", NAME]);
    stack = await open(stackFile().set("appServers.app.perDatacenter", 2), folder.path);
    await stack.up();
    await lab.openstackDo("server", "delete", "--wait", REMADE);
    await stack.up(["--refresh"]);
  });
  after(() => folder.remove());

  test("`verify` reports the outdated state, and `recover run` updates it without recreating a server", async (t) => {
    const standing = await servers();
    await stack.runOrThrow(["stack", "import", "--stack", NAME], { input: backup });
    const { output } = await unnoticed(t, async () => {
      const { code, stdout, stderr } = await verb("verify", stack, "--repair");
      assert.equal(code, 1, stdout + stderr);
      const said = await recovered(stack);
      await upWhenTold(stack, "state", ["--refresh"]);
      return stdout + stderr + said;
    });
    assert.match(
      output,
      /DRIFT +stack +state +a run was interrupted or is still in progress, or the state is outdated: server app-dc1-1: \S+ no longer exists/,
    );
    assert.match(output, /^Repair refused: run ha-cluster recover run first/m);
    assert.match(output, /^The Pulumi state was older than the cloud/m);
    assert.deepEqual(await servers(), standing);
    await everythingIsKnown(stack);
    await stack.up(["--expect-no-changes"]);
  });

  test("after an interrupted scale-down, `recover run` removes the deleted servers from the state", async (t) => {
    stack = await open(stackFile(), folder.path);
    const { output } = await unnoticed(t, async () => {
      const said = await cutAndRecovered(stack, {
        at: /Instance app-dc2-2 deleting/,
        once: () => isLeaving(stack, `${NAME}-app-dc2-2`),
        signal: "SIGKILL",
        whom: "engine",
      });
      await stack.up();
      return said;
    });
    assert.match(
      output,
      /^Removed from the state because they no longer exist in the cloud: .*\bapp-dc2-2\b.*\. Run `pulumi up` to recreate/m,
    );
    await everythingIsKnown(stack);
    await stack.up(["--expect-no-changes"]);
  });
});
