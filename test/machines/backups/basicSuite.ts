import assert from "node:assert/strict";
import { test } from "node:test";
import { runBackupCommand, requireNodeWithRole } from "../../../commands/backup/nodes.ts";
import { until } from "../../../clients/process/poll.ts";
import { assertDone, assertRefused } from "../harness/databases.ts";
import { ORDER_COUNT } from "./dialects.ts";
import { BACKUP_HOST_ADDRESS, REPOSITORY } from "./backupHost.ts";
import { parseBackupId, type BackupSite } from "./backupSite.ts";

/** Tests enabling backups on a running cluster, and restoring lost data. Each test builds on the previous one. */
export function registerBasicBackupTests(backupSite: () => BackupSite): void {
  let id: string;
  let originalRows: string;

  test("a backup host with the wrong host key is refused; with the right key, the repository is created without a database restart", async () => {
    const { cluster, dialect, backupHost } = backupSite();
    assert.equal(await backupSite().query(dialect.schema), "");
    assertDone(await cluster.servers[await cluster.waitForWriter()]!.run(dialect.adminClient, dialect.adminSchema));
    originalRows = await backupSite().query(dialect.selectAll);
    assert.ok(originalRows.split("\n").length > ORDER_COUNT, originalRows);
    const pids = () => Promise.all(cluster.servers.map((each) => each.output("pgrep -o -x 'mariadbd|postgres'")));
    const before = await pids();
    await backupSite().configureBackup({ hostKey: await backupHost.output("cat /root/key.pub") });
    assertRefused(
      await backupSite().push(),
      new RegExp(`Cannot back up to acme@${BACKUP_HOST_ADDRESS}:${REPOSITORY}: Host key verification failed`),
    );
    await backupSite().configureBackup();
    assert.match(assertDone(await backupSite().push()).stdout, /created a new repository/);
    assert.deepEqual(await pids(), before);
  });

  test("the three timers take exactly one backup, on a node other than the writer", async () => {
    const nodes = await backupSite().nodes();
    assert.notEqual(requireNodeWithRole("taker", nodes), requireNodeWithRole("writer", nodes));
    for (let round = 0; round < 2; round++) {
      assert.equal(await backupSite().runScheduledBackups(), "");
      assert.equal((await backupSite().snapshots()).length, 1);
    }
    id = (await backupSite().snapshots())[0]!.id;
    const status = await runBackupCommand(requireNodeWithRole("writer", nodes), "look");
    assert.ok(Date.now() / 1000 - Number(/^newest (\d+)$/m.exec(status)?.[1]) < 600, status);
    assert.equal(await backupSite().backupHost.output(`grep -rl -e Zoë -e 'line items' ${REPOSITORY} || :`), "");
  });

  test("`check` restores a backup into a scratch instance, counts the rows of every table, and cleans up", async () => {
    const backupNode = requireNodeWithRole("taker", await backupSite().nodes());
    const output = await runBackupCommand(backupNode, `check ${id}`);
    assert.match(output, new RegExp(`^ +${ORDER_COUNT} rows +\\w{16} +\\S*orders$`, "m"));
    assert.match(output, /^ +3 rows +\w{16} +\S*line items"?$/m);
    assert.match(output, /^ +0 rows +0{16} +\S*none"?$/m);
    const findLeftovers =
      "ls -d /var/lib/ha-cluster-scratch /var/lib/ha-cluster/backup/work 2>/dev/null; pgrep -f 'ha-cluster-[s]cratch/' || :";
    assert.equal(await backupSite().machine(backupNode).output(findLeftovers), "");
  });

  test("a backup with a flipped bit is refused without affecting applications", async () => {
    await backupSite().withCorruptedPack(async () => {
      await assert.rejects(
        backupSite().restore(id),
        /Cannot read backup \w+: .*verification failed[^]*\nNothing was changed/,
      );
      assert.equal(await backupSite().query("SELECT COUNT(*) FROM orders"), `${ORDER_COUNT}`);
    });
  });

  test("a restore closes application sessions, backs up the current data, and restores every row", async () => {
    const { dialect } = backupSite();
    assert.equal(
      await backupSite().query(
        "DELETE FROM orders WHERE id > 9; CREATE TABLE later (id INT PRIMARY KEY); INSERT INTO later VALUES (7);",
      ),
      "",
    );
    const session = backupSite().query(dialect.longQuery);
    const writer = requireNodeWithRole("writer", await backupSite().nodes());
    await until(
      "the application's session to open",
      () =>
        backupSite()
          .machine(writer)
          .output(
            "ss -Htn state established '( sport = :3306 or sport = :5432 )' | grep -wF " +
              backupSite().cluster.planned.internal,
          ),
      Boolean,
    );
    const output = await backupSite().restore(id, { skipTestRestore: false });
    assert.match(await session, /Lost connection|was killed|terminating connection/);
    assert.equal(await backupSite().query(dialect.selectAll), originalRows);
    assert.match(await backupSite().query("SELECT * FROM later"), /exist/);
    assert.equal(await backupSite().query("INSERT INTO orders (words) VALUES ('after')"), "");

    const before = parseBackupId(output);
    await runBackupCommand(writer, `beside ${before}`);
    assert.equal(await backupSite().query("SELECT id FROM later", `app_${before}`), "7");
    // The last row shows a trigger or a sequence.
    const copiedRows = await backupSite().query(dialect.selectAll, `app_${before}`);
    assert.equal(copiedRows.split("\n").at(-1), originalRows.split("\n").at(-1));
    await assert.rejects(runBackupCommand(writer, `beside ${before}`), /Database app_\w+ already exists/);
    assert.equal(await backupSite().query("SELECT COUNT(*) FROM orders"), `${ORDER_COUNT + 1}`);
  });
}
