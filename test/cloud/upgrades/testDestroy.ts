import assert from "node:assert/strict";
import { test } from "node:test";
import { temporaryFolder } from "../../support/folder";
import { deleteBackupHost } from "../harness/backupHost";
import { readStateResources } from "../harness/deployedResources";
import { assertStateMatchesCloud } from "../harness/interruptRun";
import { lab, openTestStack, stackFile } from "../harness/support";

/** Destroys the cluster that `testUpgradeFrom` has left in the lab. */
export function testDestroy({ hasBackupHost = true } = {}): void {
  test("`destroy` leaves nothing in the state or in the cloud", async (t) => {
    const folder = temporaryFolder();
    t.after(() => folder.remove());
    const stack = await openTestStack(stackFile(), folder.path);
    assert.match(await stack.destroy(), /compute:Instance \S+ deleted/);
    if (hasBackupHost) await deleteBackupHost();
    assert.deepEqual([...(await readStateResources(stack)).keys()], []);
    await assertStateMatchesCloud(stack);
    assert.deepEqual(await (await lab.openSession()).read("compute", "os-keypairs"), { keypairs: [] });
  });
}
