import assert from "node:assert/strict";
import { test } from "node:test";
import { requireNodeWithRole, runBackupCommand } from "../../../commands/backup/nodes.ts";
import { assertDone } from "../harness/databases.ts";
import type { BackupSite } from "./backupSite.ts";

const RESULT_FILE = "/var/lib/ha-cluster/backup/tests/tested-app";

/** Tests the scheduled test restore. Needs `testEveryDays: 7`, and deletes all backups. */
export function registerTestRestoreTests(site: () => BackupSite): void {
  const findBackupNode = async () => requireNodeWithRole("taker", await site().nodes());
  const parseLastSuccess = (status: string): number => Number(/^tested (\d+)$/m.exec(status)![1]);

  /** Runs the timer's service while a backup is due, and the last test restore is `days` old. */
  async function runTimer(days: number): Promise<{ status: string; hasSucceeded: boolean }> {
    const node = await findBackupNode();
    const testedAt = Math.floor(Date.now() / 1000) - days * 86_400;
    await site().machine(node).output(`mkdir -p $(dirname ${RESULT_FILE}) && echo ${testedAt} >${RESULT_FILE}`);
    const ids = (await site().snapshots()).map(({ id }) => id);
    if (ids.length > 0) assertDone(await site().restic(`forget ${ids.join(" ")}`));
    assert.equal(await site().runScheduledBackups([site().machine(node)]), "");
    const status = await runBackupCommand(node, "look");
    return { status, hasSucceeded: parseLastSuccess(status) > testedAt };
  }

  test("the timer test-restores its backup once in `testEveryDays`", async () => {
    for (const days of [6, 7]) {
      const { status, hasSucceeded } = await runTimer(days);
      assert.doesNotMatch(status, /^test-failed/m);
      assert.equal(hasSucceeded, days === 7, status);
    }
  });

  test("tests count as scheduled only after a backup has been due with the current settings", async () => {
    const node = await findBackupNode();
    assert.doesNotMatch(await runBackupCommand(node, "look"), /^test-days/m);
    await site().machine(node).output("touch -d '-27 hours' /etc/ha-cluster/backup");
    assert.match(await runBackupCommand(node, "look"), /^test-days 7$/m);
  });

  test("a scheduled test only reads the backup if the disk has no room for a copy", async () => {
    const server = site().machine(await findBackupNode());
    const reserveFile = "/run/ha-cluster-reserve/reserve-mib";
    // The mount keeps the reserve's watcher from rewriting the file.
    await server.output(
      `df -BM --output=avail /var/lib | tr -cd 0-9 >/run/reserve && mount --bind /run/reserve ${reserveFile}`,
    );
    const { status, hasSucceeded } = await runTimer(7).finally(() => server.output(`umount ${reserveFile}`));
    assert.equal(hasSucceeded, false);
    assert.match(status, /^test-read \d{10} [1-9]\d*$/m);
    assert.doesNotMatch(status, /^test-failed/m);
    await server.output(`rm $(dirname ${RESULT_FILE})/test-read-app`);
  });

  test("a failed test restore is reported until `check` succeeds", async () => {
    const node = await findBackupNode();
    // A unit with the name of the scratch instance keeps that instance from starting.
    await site().machine(node).output("systemd-run -q --collect --unit ha-cluster-scratch sleep 600");
    const { status, hasSucceeded } = await runTimer(7);
    assert.equal(hasSucceeded, false);
    assert.match(status, /^test-failed \d+ The scratch instance .* did not start/m);
    await runBackupCommand(node, `check ${(await site().snapshots())[0]!.id}`);
    const statusAfterCheck = await runBackupCommand(node, "look");
    assert.doesNotMatch(statusAfterCheck, /^test-failed/m);
    assert.ok(parseLastSuccess(statusAfterCheck) > parseLastSuccess(status));
  });
}
