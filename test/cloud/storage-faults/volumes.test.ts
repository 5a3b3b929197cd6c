import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { STORAGE_TIMERS } from "../../../core/tiers/storage/storage.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { lab, runCliOrFail } from "../harness/support.ts";
import {
  APP_SERVERS,
  DATA_NODES,
  deployStorage,
  IS_PRIMARY,
  listIds,
  readBootId,
  readChecksums,
  UPLOADS,
  waitForRedundancy,
  waitForWrites,
  waitOnServer,
  withFsyncWriter,
  withThrottledVolume,
  writeTestFiles,
} from "../storage/storageLab.ts";

/** After the first sector, the next request waits for at least 512 s. */
const HUNG = { read: 1, write: 1 };

describe("a client keeps its lock and its writes when a data node or its volume fails", () => {
  const folder = temporaryFolder();
  let stack: Stack;

  before(async () => (stack = await deployStorage(folder.path)));
  after(() => folder.remove());

  test("the primary's volume hangs: the primary is fenced", async (t) => {
    const { primary, secondary } = await waitForRedundancy();
    const bootId = await readBootId(primary);
    await withFsyncWriter(t, () =>
      withThrottledVolume(primary, HUNG, async () => {
        assert.equal(await readBootId(primary), bootId, "only the volume hangs");
        await waitOnServer(secondary, IS_PRIMARY);
        await waitForWrites();
      }),
    );
    assert.notEqual(await readBootId(primary), bootId);
  });

  test("the secondary's volume hangs: the primary continues alone", async (t) => {
    const { primary, secondary } = await waitForRedundancy();
    const bootId = await readBootId(primary);
    await withFsyncWriter(t, () =>
      withThrottledVolume(secondary, HUNG, async () => {
        const timeToFence = sleep((STORAGE_TIMERS.volumeRead + STORAGE_TIMERS.fencing) * 1000);
        await waitOnServer(primary, "cibadmin --query --scope constraints | grep drbd-fence-by-handler");
        await timeToFence;
        await waitForWrites();
      }),
    );
    assert.equal(await readBootId(primary), bootId);
    assert.match(await lab.sshOrThrow(primary, "cat /proc/drbd"), /ro:Primary\//);
  });

  test("the volume is full: nothing is fenced, and locks survive a planned switchover", async (t) => {
    const { primary, secondary } = await waitForRedundancy();
    const bootIds = await Promise.all(DATA_NODES.map(readBootId));
    t.after(() => lab.sshOrThrow(APP_SERVERS[1], `rm -f ${UPLOADS}/filler*`));
    await withFsyncWriter(t, async () => {
      // Allocate the writer's blocks first, so that it can continue. fallocate keeps what it got before it failed.
      await lab.sshOrThrow(
        primary,
        `cd /srv/storage/shared/*/uploads && fallocate --keep-size -l 1M writes &&
          runuser -u www-data -- sh -c 'fallocate -l 2G filler1; cat /dev/zero >filler2; sync'`,
      );
      const { stderr } = await lab.ssh(
        APP_SERVERS[1],
        `dd if=/dev/zero of=${UPLOADS}/filler3 bs=1M count=1 conv=fsync`,
      );
      assert.match(stderr, /No space left on device/);
      // The commands from docs/recover-a-database.md.
      await lab.sshOrThrow(primary, "crm_resource --resource drbd-clone --ban --promoted");
      await waitOnServer(secondary, IS_PRIMARY);
      await waitForWrites();
      await lab.sshOrThrow(primary, "crm_resource --resource drbd-clone --clear");
    });
    assert.doesNotMatch(await lab.sshOrThrow(secondary, "journalctl -b -o cat -u nfsdcld"), /disk is full/);
    assert.deepEqual(await Promise.all(DATA_NODES.map(readBootId)), bootIds);
  });

  test("replace --new-volume succeeds during a long resync, which blocks no deployment and fences nothing", async (t) => {
    const { primary, secondary } = await waitForRedundancy();
    const [checksums, bootId, volumes] = [await writeTestFiles(), await readBootId(primary), await listIds("volume")];
    await withFsyncWriter(t, () =>
      // At this rate, the resync would take 17 minutes.
      withThrottledVolume(primary, { read: 2 ** 20, write: 0 }, async () => {
        await runCliOrFail("replace", stack, "--yes", secondary, "--new-volume");
        await stack.up();
        assert.match(await lab.sshOrThrow(primary, "cat /proc/drbd"), /cs:SyncSource ro:Primary\//);
      }),
    );
    assert.deepEqual((await listIds("volume")).map((id) => volumes.includes(id)).sort(), [false, true]);
    assert.equal(await readBootId(primary), bootId);
    assert.equal(await readChecksums(), checksums);
  });
});
