import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { lab } from "../harness/support.ts";
import { Verifier } from "../harness/verifier.ts";
import {
  APP_SERVERS,
  deployStorage,
  IS_PRIMARY,
  readBootId,
  readChecksums,
  STORAGE_NODES,
  UPLOADS,
  waitForRedundancy,
  waitForWrites,
  waitOnServer,
  withFsyncWriter,
  writeTestFiles,
} from "../storage/storageLab.ts";

const folder = temporaryFolder();
let stack: Stack;
before(async () => (stack = await deployStorage(folder.path)));
after(() => folder.remove());

describe("a client keeps its lock and its writes through faults", () => {
  /** Drops matching packets in both directions until the table is deleted or the server restarts. */
  function dropPackets(node: string, rules: string) {
    const chain = (hook: string) => `chain ${hook} { type filter hook ${hook} priority -20; ${rules}; };`;
    return lab.sshOrThrow(node, `nft 'table inet fault { ${chain("input")} ${chain("output")} }'`);
  }

  test("primary partitioned: its watchdog resets it", async (t) => {
    const { primary, secondary } = await waitForRedundancy();
    const bootId = await readBootId(primary);
    await withFsyncWriter(t, async () => {
      await dropPackets(primary, "iifname eth0 drop; oifname eth0 drop");
      await waitOnServer(secondary, IS_PRIMARY);
    });
    assert.notEqual(await readBootId(primary), bootId);
  });

  test("only the DRBD link cut: the primary continues, and the secondary is barred from promotion", async (t) => {
    const { primary, secondary } = await waitForRedundancy();
    await withFsyncWriter(t, async () => {
      await dropPackets(secondary, "tcp sport 7789 drop; tcp dport 7789 drop");
      await waitForWrites();
      assert.match(await lab.sshOrThrow(secondary, "cibadmin --query --scope constraints"), /drbd-fence-by-handler/);
      await lab.sshOrThrow(secondary, "nft delete table inet fault");
    });
    assert.equal((await waitForRedundancy()).primary, primary);
  });

  test("all nodes powered off", async (t) => {
    await waitForRedundancy();
    await withFsyncWriter(t, async () => {
      await Promise.all(STORAGE_NODES.map((node) => lab.setServerPower(node, "off")));
      await Promise.all(STORAGE_NODES.map((node) => lab.setServerPower(node, "on")));
    });
  });
});

describe("a split brain", () => {
  test("verify reports it, and the steps in docs/recover-a-database.md resolve it", async () => {
    const checksums = await writeTestFiles();
    const { primary, secondary } = await waitForRedundancy();
    const setMaintenance = (value: boolean) =>
      lab.sshOrThrow(primary, `crm_attribute --name maintenance-mode --update ${value}`);
    await setMaintenance(true);
    await lab.sshOrThrow(secondary, "drbdadm disconnect shared");
    await lab.sshOrThrow(APP_SERVERS[0], `dd if=/dev/zero of=${UPLOADS}/diverged count=1 conv=fsync`);
    await lab.sshOrThrow(
      secondary,
      "drbdadm primary --force shared && dd if=/dev/zero of=/dev/drbd0 bs=1M count=1 conv=fsync && udevadm settle && drbdadm secondary shared && drbdadm connect shared",
    );
    await waitOnServer(secondary, "dmesg | grep Split-Brain");
    await setMaintenance(false);
    assert.ok((await new Verifier(stack).findings()).found.some(({ what }) => what === "split brain"));

    await lab.sshOrThrow(secondary, "drbdadm disconnect shared; drbdadm connect --discard-my-data shared");
    await lab.sshOrThrow(primary, "drbdadm adjust shared");
    assert.equal((await waitForRedundancy()).primary, primary);
    assert.equal(await readChecksums(), checksums);
  });
});
