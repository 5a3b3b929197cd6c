import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, test } from "node:test";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { createBackupHost } from "../harness/backupHost.ts";
import { assertOnlyReplaced, snapshotServers } from "../harness/deployedResources.ts";
import { drillWriter } from "../harness/runDrill.ts";
import { lab, openTestStack, runCliOrFail } from "../harness/support.ts";
import { stackWithStorage } from "../storage/stacks.ts";
import {
  APP_SERVERS,
  deployStorage,
  listIds,
  readChecksums,
  UPLOADS,
  waitForRedundancy,
  withFsyncWriter,
  writeTestFiles,
} from "../storage/storageLab.ts";

/* Each test continues from the previous one. */
describe("operations on the shared storage", () => {
  const folder = temporaryFolder();
  let stack: Stack;
  let checksums: string;
  const haCluster = (name: string, ...args: string[]) => runCliOrFail(name, stack, ...args);

  before(async () => {
    stack = await deployStorage(folder.path);
    checksums = await writeTestFiles();
  });
  after(() => folder.remove());

  test("one run grows the storage, enables backups and rotates the Corosync key", async (t) => {
    const { keys, privateKey } = await createBackupHost();
    const file = stackWithStorage()
      .set("backup", keys)
      .set("storage.size", 2)
      .set("secretVersions", { databasePassword: 2 });
    stack = await openTestStack(file, folder.path);
    const where = ["--stack", "test", "--config-file", stack.options.configFile!];
    for (const [key, input] of Object.entries({ privateKey, password: randomBytes(24).toString("hex") }))
      await stack.runOrThrow(["config", "set", "--secret", "--path", `ha-cluster:backup.${key}`, ...where], { input });
    await withFsyncWriter(t, () => stack.up());
    assert.match(await lab.sshOrThrow(APP_SERVERS[0], `df -BG --output=size ${UPLOADS}/`), / 2G\n/);
  });

  test("a restored backup has identical checksums", async () => {
    await haCluster("backup", "now");
    const { backups } = JSON.parse(await haCluster("backup", "list", "--json")) as {
      backups: { id: string; engine: string }[];
    };
    await lab.sshOrThrow(APP_SERVERS[0], `cd ${UPLOADS}/data && rm *aa && echo changed | tee *ab extra`);
    assert.notEqual(await readChecksums(), checksums);
    await haCluster("restore", "--yes", "--from", backups.findLast(({ engine }) => engine === "storage")!.id);
    assert.equal(await readChecksums(), checksums);
  });

  test("replace keeps the volume of the primary", async (t) => {
    const { primary } = await waitForRedundancy();
    const [servers, volumes] = [await listIds("server"), await listIds("volume")];
    await withFsyncWriter(t, () => haCluster("replace", "--yes", primary));
    assert.equal((await listIds("server")).filter((id) => !servers.includes(id)).length, 1);
    assert.deepEqual((await listIds("volume")).sort(), volumes.sort());
    assert.equal(await readChecksums(), checksums);
  });

  test("a recreated application server reads the uploads", async () => {
    const servers = await snapshotServers();
    await haCluster("replace", "--yes", APP_SERVERS[1]);
    await assertOnlyReplaced(APP_SERVERS[1], servers);
    assert.equal(await readChecksums(), checksums);
  });

  test("patch reboots the primary, which rejoins with the new Corosync key", async (t) => {
    const { primary, secondary } = await waitForRedundancy();
    await lab.sshOrThrow(primary, "rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*"); // the lab has no mirror
    await withFsyncWriter(t, () => haCluster("patch", "--yes", "--only", primary, "--reboot", "always"));
    assert.equal((await waitForRedundancy()).primary, secondary);
  });

  test("in a drill, writes resume on the other data node, and none is lost", async (t) => {
    const { secondary } = await waitForRedundancy();
    await drillWriter(t, stack, "storage", "writer-cut-off", 300);
    assert.equal((await waitForRedundancy()).primary, secondary);
  });
});
