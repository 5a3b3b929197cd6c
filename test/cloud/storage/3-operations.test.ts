import assert from "node:assert/strict";
import { test } from "node:test";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { describeStep, openJourneyStack, readJourneyFile } from "../harness/journey.ts";
import { lab, runCliOrFail } from "../harness/support.ts";
import { prepareBackups } from "../upgrades/testUpgradeFrom.ts";
import { storageJourney } from "./storageJourney.ts";
import {
  APP_SERVERS,
  UPLOADS,
  listIds,
  readChecksums,
  waitForRedundancy,
  withFsyncWriter,
  writeTestFiles,
} from "./storageLab.ts";
describeStep(import.meta.filename, "operating the storage", storageJourney, () => {
  let stack: Stack;
  let checksums: string;
  const haCluster = (name: string, ...args: string[]) => runCliOrFail(name, stack, ...args);

  test("one run grows the storage, enables backups and rotates the Corosync key", async (t) => {
    checksums = await writeTestFiles();
    const file = readJourneyFile().set("storage.size", 2).set("secretVersions", { databasePassword: 2 });
    file.set("backup", await prepareBackups(await openJourneyStack()));
    stack = await openJourneyStack(() => file);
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

  test("patch reboots the primary, which rejoins with the new Corosync key", async (t) => {
    const { primary, secondary } = await waitForRedundancy();
    await lab.sshOrThrow(primary, "rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*"); // the lab has no mirror
    await withFsyncWriter(t, () => haCluster("patch", "--yes", "--only", primary, "--reboot", "always"));
    assert.equal((await waitForRedundancy()).primary, secondary);
  });
});
