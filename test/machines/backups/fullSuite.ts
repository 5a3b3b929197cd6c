import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { runBackupCommand, requireNodeWithRole } from "../../../commands/backup/nodes.ts";
import { until } from "../../../clients/process/poll.ts";
import { DIALECTS } from "./dialects.ts";
import { registerBasicBackupTests } from "./basicSuite.ts";
import { assertBackupLeaksNoSecret, PASSWORD, REPOSITORY } from "./backupHost.ts";
import { daysAgo, parseBackupId, BackupSite } from "./backupSite.ts";
import { assertDone, assertRefused } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";

const DUMP_TRAILER = "-- ha-cluster: this dump is whole\n";

/** Registers the basic backup tests and the failure cases, on a dedicated cluster. */
export function registerFullBackupSuite(engine: string): void {
  const dialect = DIALECTS[engine]!;
  // The engines share the code that handles the repository and the schedule, so one of them tests it.
  const testSharedCode = (title: string, run: () => Promise<void>): void => {
    if (engine === "galera") test(title, run);
  };
  let site: Site;
  let backupSite: BackupSite;
  before(async () => {
    site = Site.open();
    backupSite = new BackupSite(site, engine);
    await backupSite.build();
  });
  after(() => site.close());

  const findBackupNode = async () => requireNodeWithRole("taker", await backupSite.nodes());
  const findWriter = async () => requireNodeWithRole("writer", await backupSite.nodes());
  const takeBackup = async (): Promise<string> => parseBackupId(await runBackupCommand(await findBackupNode(), "now"));
  const listBackupIds = async (): Promise<string[]> => (await backupSite.snapshots()).map(({ id }) => id);

  registerBasicBackupTests(() => backupSite);

  test("taking a backup leaks no secret", async () =>
    assertBackupLeaksNoSecret(backupSite.machine(await findBackupNode())));

  test("a dump is rejected if it restores to different rows or is truncated", async () => {
    const other = await backupSite.createFakeBackup(`${dialect.rowLosingDump}\n${DUMP_TRAILER}`, "other");
    await assert.rejects(
      runBackupCommand(await findBackupNode(), `check ${other}`),
      /restored rows differ from backup[^]*in the backup 1 [^]*restored +0 /,
    );
    await assert.rejects(runBackupCommand(await findWriter(), `beside ${other}`), /restored rows differ from backup/);
    assert.match(await backupSite.query("SELECT 1", `app_${other}`), /Unknown database|does not exist/);
    await assert.rejects(
      backupSite.restore(await backupSite.createFakeBackup(dialect.rowLosingDump, "other")),
      /is incomplete[^]*Nothing was changed/,
    );
  });

  test("no backup is saved if the dump program is killed", async () => {
    const [node, existingIds] = [await findBackupNode(), await listBackupIds()];
    const pendingBackup = node.run("now");
    await backupSite.machine(node).output(`timeout 90 sh -c 'until pkill -KILL -x ${dialect.dumpProcess}; do :; done'`);
    const { code, stderr } = await pendingBackup;
    assert.equal(code, 1);
    assert.match(stderr, /Cannot back up app:/);
    assert.deepEqual(await listBackupIds(), existingIds);
    assert.equal(await backupSite.backupHost.output(`ls ${REPOSITORY}/locks`), "");
  });

  test("an unloadable backup fails the test restore; if that is skipped, the restore is rolled back, or with --discard keeps applications and backups locked out", async () => {
    const originalRows = await backupSite.query(dialect.selectAll);
    const bad = await backupSite.createFakeBackup(
      `CREATE TABLE half (id INT PRIMARY KEY);\nNONSENSE;\n${DUMP_TRAILER}`,
      "other",
    );
    await assert.rejects(
      backupSite.restore(bad, { skipTestRestore: false }),
      /Cannot load backup[^]*Nothing was changed/,
    );
    const output = await backupSite.restore(bad).then(String, String);
    assert.match(output, /Cannot load backup \w+: .*NONSENSE[^]*rolled back .* can connect again/);
    assert.equal(await backupSite.query(dialect.selectAll), originalRows);
    await assert.rejects(backupSite.restore(bad, { discard: true }), /applications stay locked out/);
    await assert.rejects(backupSite.restore(bad), /rolled back .* stay locked out/);
    assert.match(await backupSite.query("SELECT 1"), dialect.lockoutError);
    assert.match(await runBackupCommand(await findBackupNode(), "look"), /^shut app$/m);
    await assert.rejects(takeBackup(), /a restore is running or did not finish/);
    // Simulate a second operator's restore, which started earlier and now aborts without having changed anything.
    await assert.rejects(
      runBackupCommand(requireNodeWithRole("writer", await backupSite.nodes()), "resume"),
      /Another restore left database app partly loaded/,
    );
    assertDone(await backupSite.push());
    assert.match(await backupSite.query("SELECT 1"), dialect.lockoutError);
    await backupSite.restore(parseBackupId(output));
    for (const command of ["shut", "resume"])
      await runBackupCommand(requireNodeWithRole("writer", await backupSite.nodes()), command);
    assert.equal(await backupSite.query(dialect.selectAll), originalRows);
  });

  test("a backup warns about a table that is not replicated", async () => {
    // Galera's other nodes refuse the table, so it is created on the node that takes the backup.
    const node = engine === "galera" ? await findBackupNode() : requireNodeWithRole("writer", await backupSite.nodes());
    assertDone(await backupSite.machine(node).run(dialect.adminClient, dialect.createUnreplicatedTable));
    assert.match(await runBackupCommand(await findBackupNode(), "now"), /WARNING: .*: local$/);
    assert.match(await runBackupCommand(await findBackupNode(), "look"), /^omits local$/m);
    assert.equal(await backupSite.query("DROP TABLE IF EXISTS local"), "");
  });

  if (engine === "postgresql")
    test("after a recovery conflict cancels a dump on the standby, the backup is repeated on the writer", async () => {
      const node = await findBackupNode();
      const standby = backupSite.machine(node);
      assertDone(
        await standby.run(
          dialect.adminClient,
          "ALTER SYSTEM SET max_standby_streaming_delay = 0; SELECT pg_reload_conf();",
        ),
      );
      const waitForStandbyLock = (what: string, condition: string) =>
        until(
          what,
          () => standby.run(dialect.adminClient, `SELECT COUNT(*) FROM pg_locks WHERE ${condition}`),
          ({ stdout }) => Number(stdout) > 0,
          { seconds: 60 },
        );
      // Pause pg_dump by locking the table `newest` in another session. pg_dump locks tables in creation order, so it
      // already holds a lock on the older table `orders`. Altering `orders` then makes the standby cancel the dump.
      assert.equal(await backupSite.query("CREATE TABLE newest (id INT PRIMARY KEY)"), "");
      const blocker = backupSite.query(`BEGIN; TRUNCATE newest; ${dialect.longQuery}`);
      await waitForStandbyLock(
        "the standby to replay the lock",
        "locktype = 'relation' AND mode = 'AccessExclusiveLock'",
      );
      const pendingBackup = node.run("now");
      try {
        await waitForStandbyLock("pg_dump to wait for the lock", "NOT granted");
        assert.equal(await backupSite.query("ALTER TABLE orders ALTER price SET DEFAULT 0"), "");
        const findMarker = () => standby.output("find /var/lib/ha-cluster/backup -name from-writer");
        await until("the standby to cancel the dump", findMarker, Boolean, { seconds: 60 });
      } finally {
        const terminate = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
        assertDone(await backupSite.machine(await findWriter()).run(dialect.adminClient, terminate));
        await blocker;
      }
      await runBackupCommand(node, `check ${parseBackupId((await pendingBackup).stdout)}`);
      await backupSite.query("DROP TABLE newest");
    });

  testSharedCode("a missing repository is reported, and the timer does not recreate it", async () => {
    await backupSite.backupHost.output(`mv ${REPOSITORY} ${REPOSITORY}-aside`);
    try {
      assert.match(await backupSite.runScheduledBackups(), /Cannot back up to .*unable to open config file/);
      assert.match(await runBackupCommand(await findWriter(), "look"), /^trouble /m);
    } finally {
      await backupSite.backupHost.output(`mv -T ${REPOSITORY}-aside ${REPOSITORY}`);
    }
    assert.equal(await backupSite.runScheduledBackups(), "");
  });

  testSharedCode("a backup is due only if the newest one predates the last scheduled time", async () => {
    await backupSite.backupHost.output(`mv ${REPOSITORY} ${REPOSITORY}-aside`);
    try {
      await takeBackup();
      const { data } = (await backupSite.snapshots())[0]!;
      // The last scheduled time was just over twelve hours ago.
      for (const [hours, count] of [
        [11, 1],
        [15, 2],
      ] as const) {
        assertDone(await backupSite.restic(`forget ${(await listBackupIds()).join(" ")}`));
        await backupSite.createFakeBackup(DUMP_TRAILER, data, daysAgo(hours / 24));
        assert.equal(await backupSite.runScheduledBackups(), "");
        assert.equal((await listBackupIds()).length, count, `the newest backup is ${hours} h old`);
      }
    } finally {
      await backupSite.backupHost.output(`rm -rf ${REPOSITORY} && mv ${REPOSITORY}-aside ${REPOSITORY}`);
    }
  });

  test("a dropped database can be restored", async () => {
    const [originalRows, id] = [await backupSite.query(dialect.selectAll), await takeBackup()];
    assertDone(await backupSite.machine(await findWriter()).run(dialect.adminClient, "DROP DATABASE app"));
    await backupSite.restore(id);
    assert.equal(await backupSite.query(dialect.selectAll), originalRows);
  });

  testSharedCode(
    "if the repository is not writable, a restore aborts and ends the lockout, but succeeds with --discard",
    async () => {
      const [id] = (await listBackupIds()).slice(0, 1) as [string];
      await backupSite.backupHost.output(`chmod -R a-w ${REPOSITORY}`);
      try {
        await assert.rejects(
          backupSite.restore(id),
          /Cannot back up app:[^]*--discard\nThe database is unchanged. Applications can connect again/,
        );
        assert.equal(await backupSite.query("SELECT COUNT(*) FROM orders WHERE words IN ('after', 'AFTER')"), "1");
        await backupSite.restore(id, { discard: true });
        assert.equal(await backupSite.query("SELECT COUNT(*) FROM orders WHERE words IN ('after', 'AFTER')"), "0");
      } finally {
        await backupSite.backupHost.output(`chmod -R u+w ${REPOSITORY}`);
      }
    },
  );

  testSharedCode("backups older than keepDays are removed, except those of other clusters", async () => {
    const { data } = (await backupSite.snapshots()).find((each) => each.data !== "other")!;
    const old = await backupSite.createFakeBackup(DUMP_TRAILER, data, daysAgo(31));
    const kept = [
      await backupSite.createFakeBackup(DUMP_TRAILER, data, daysAgo(29)),
      await backupSite.createFakeBackup(DUMP_TRAILER, "other", daysAgo(400)),
    ];
    const existingIds = await listBackupIds();
    assert.ok([old, ...kept].every((id) => existingIds.includes(id)));
    const id = await takeBackup();
    assert.deepEqual(await listBackupIds(), [...existingIds.filter((each) => each !== old), id]);
  });

  testSharedCode(
    "a scheduled backup reports an unreachable backup host, and moves to another node if the backup node is down",
    async () => {
      await backupSite.configureBackup({ path: `${REPOSITORY}-2` });
      assertDone(await backupSite.push());
      const node = await findBackupNode();
      await backupSite.backupHost.output("systemctl stop ssh");
      assert.match(await backupSite.runScheduledBackups(), /Cannot back up to .*Connection refused/);
      assert.match(
        await runBackupCommand(node, "look"),
        /^failed .*Connection refused[^]*^trouble .*Connection refused/m,
      );
      await backupSite.backupHost.output("systemctl start ssh");
      const stoppedServer = backupSite.machine(node);
      await stoppedServer.output("systemctl stop mariadb patroni 2>/dev/null || :");
      assert.equal(await backupSite.runScheduledBackups(), "");
      assert.equal((await listBackupIds()).length, 1);
      await backupSite.configureBackup();
      assertDone(await backupSite.push([backupSite.cluster.servers.indexOf(stoppedServer)]));
      assertDone(await backupSite.push());
    },
  );

  testSharedCode(
    "existing backups stay readable after a password rotation, and a repository with an unknown password is refused",
    async () => {
      const existingIds = await listBackupIds();
      await backupSite.configureBackup({}, `${PASSWORD}, but another`);
      assert.match(assertDone(await backupSite.push()).stdout, /added the new password to the repository/);
      assert.deepEqual(await listBackupIds(), existingIds);
      await backupSite.configureBackup({ path: `${REPOSITORY}-2` }, `${PASSWORD}, but a third`);
      assertRefused(await backupSite.push(), /wrong password/);
      await backupSite.configureBackup();
      assertDone(await backupSite.push());
    },
  );

  testSharedCode(
    "`check` confirms an append-only host, and fails if the key can delete backups or run commands",
    async () => {
      const rclone = (flags: string) =>
        backupSite.authorizeKey(`restrict,command="rclone serve restic --stdio ${flags} ${REPOSITORY}"`);
      await rclone("--append-only");
      // Change the password in the same run. The secrets push cannot test it before the new settings arrive.
      await backupSite.configureBackup({ appendOnly: true }, `${PASSWORD}, but a fourth`);
      assertDone(await backupSite.push());
      const check = `check ${await takeBackup()}`;
      assert.match(await runBackupCommand(await findBackupNode(), check), /the backup key cannot delete backups/);
      await takeBackup();
      await rclone("");
      await assert.rejects(runBackupCommand(await findBackupNode(), check), /the backup key can delete backups/);
      await backupSite.authorizeKey("restrict");
      await assert.rejects(runBackupCommand(await findBackupNode(), check), /the backup key can run any command/);
    },
  );

  test("after all servers are lost, a rebuilt cluster keeps the old backups and restores every row", async (t) => {
    const [originalRows, id] = [await backupSite.query(dialect.selectAll), await takeBackup()];
    await backupSite.configureBackup({ keepDays: 1 });
    backupSite.cluster.password = "ThePasswordOfAnotherRootSecret";
    const existingIds = await listBackupIds();
    await backupSite.cluster.bootstrapOnNewMachines();
    await backupSite.stopTimers();
    await backupSite.waitUntilServing();
    assert.match(await backupSite.query("SELECT * FROM orders"), /exist/);
    await takeBackup();
    const all = await listBackupIds();
    assert.ok(existingIds.every((each) => all.includes(each)));
    t.diagnostic(await backupSite.restore(id));
    assert.equal(await backupSite.query(dialect.selectAll), originalRows);
    // Stop the writer, to check that another node has the rows too.
    await backupSite.machine(await findWriter()).output("systemctl stop mariadb patroni 2>/dev/null || :");
    await until(
      "the new writer to return all rows",
      () => backupSite.query(dialect.selectAll),
      (output) => output === originalRows,
      { seconds: 60 },
    );
  });

  testSharedCode("removing `backup` from the stack file removes its files and units from the server", async () => {
    const at = backupSite.cluster.servers.indexOf(backupSite.machine(await findWriter()));
    const machine = backupSite.cluster.servers[at]!;
    await machine.output("systemctl start ha-cluster-backup.timer");
    backupSite.cluster.otherKeys = {};
    assertDone(await backupSite.cluster.pushSecrets(at));
    assertDone(await backupSite.cluster.push(at));
    const findLeftovers =
      "find /etc/ha-cluster /etc/systemd -path '*ha-cluster*backup*'; systemctl list-units --all --no-legend 'ha-cluster-backup*'";
    assert.equal(await machine.output(findLeftovers), "");
  });
}
