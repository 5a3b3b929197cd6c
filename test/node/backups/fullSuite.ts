import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { runBackupCommand, requireNodeWithRole } from "../../../operations/backup/nodes";
import { until } from "../../../clients/poll";
import { DIALECTS } from "./dialects";
import { everyday } from "./everyday";
import { assertTakenInSecret, PASSWORD, REPOSITORY } from "./backupHost";
import { daysAgo, idIn, World } from "./backupSite";
import { assertDone, assertRefused } from "../harness/databases";
import { Site } from "../harness/site";

const WHOLE = "-- ha-cluster: this dump is whole\n";

/** Registers the basic backup tests and the failure cases, on a dedicated cluster. */
export function whole(engine: string): void {
  const dialect = DIALECTS[engine]!;
  let site: Site;
  let world: World;
  before(async () => {
    site = Site.open();
    world = new World(site, engine);
    await world.build();
  });
  after(() => site.close());

  const taker = async () => requireNodeWithRole("taker", await world.nodes());
  const writer = async () => requireNodeWithRole("writer", await world.nodes());
  const now = async (): Promise<string> => idIn(await runBackupCommand(await taker(), "now"));
  const ids = async (): Promise<string[]> => (await world.snapshots()).map(({ id }) => id);

  everyday(() => world);

  test("taking a backup leaks no secret", async () => assertTakenInSecret(world.machine(await taker())));

  test("a dump is rejected if it restores to different rows or is truncated", async () => {
    const other = await world.forge(`${dialect.treacherous}\n${WHOLE}`, "other");
    await assert.rejects(
      runBackupCommand(await taker(), `check ${other}`),
      /restored rows differ from backup[^]*in the backup 1 [^]*restored +0 /,
    );
    await assert.rejects(runBackupCommand(await writer(), `beside ${other}`), /restored rows differ from backup/);
    assert.match(await world.ask("SELECT 1", `app_${other}`), /Unknown database|does not exist/);
    await assert.rejects(
      world.restore(await world.forge(dialect.treacherous, "other")),
      /is incomplete[^]*Nothing was changed/,
    );
  });

  test("no backup is saved if the dump program is killed", async () => {
    const [node, there] = [await taker(), await ids()];
    const taking = node.ask("now");
    await world.machine(node).output(`timeout 30 sh -c 'until pkill -KILL -x ${dialect.dumper}; do :; done'`);
    const { code, stderr } = await taking;
    assert.equal(code, 1);
    assert.match(stderr, /Cannot back up app:/);
    assert.deepEqual(await ids(), there);
    assert.equal(await world.keeper.output(`ls ${REPOSITORY}/locks`), "");
  });

  test("an unloadable backup fails the test restore; if that is skipped, the lockout blocks applications and backups until the next restore", async () => {
    const everything = await world.ask(dialect.everything);
    const bad = await world.forge(`CREATE TABLE half (id INT PRIMARY KEY);\nNONSENSE;\n${WHOLE}`, "other");
    await assert.rejects(world.restore(bad, { untried: false }), /Cannot load backup[^]*Nothing was changed/);
    const said = await world.restore(bad).then(String, String);
    assert.match(said, /Cannot load backup \w+: .*NONSENSE[^]*applications stay locked out/);
    assert.match(await world.ask("SELECT 1"), dialect.shut);
    assert.match(await runBackupCommand(await taker(), "look"), /^shut app$/m);
    await assert.rejects(now(), /a restore is running or did not finish/);
    // Simulate a second operator's restore, which started earlier and now aborts without having changed anything.
    await assert.rejects(
      runBackupCommand(requireNodeWithRole("writer", await world.nodes()), "resume"),
      /Another restore left database app partly loaded/,
    );
    assertDone(await world.push());
    assert.match(await world.ask("SELECT 1"), dialect.shut);
    await world.restore(idIn(said));
    for (const verb of ["shut", "resume"])
      await runBackupCommand(requireNodeWithRole("writer", await world.nodes()), verb);
    assert.equal(await world.ask(dialect.everything), everything);
  });

  test("a backup warns about a table that is not replicated", async () => {
    // Galera's other nodes refuse the table, so it is created on the node that takes the backup.
    const node = engine === "galera" ? await taker() : requireNodeWithRole("writer", await world.nodes());
    assertDone(await world.machine(node).run(dialect.operator, dialect.local));
    assert.match(await runBackupCommand(await taker(), "now"), /WARNING: .*: local$/);
    assert.match(await runBackupCommand(await taker(), "look"), /^omits local$/m);
    assert.equal(await world.ask("DROP TABLE IF EXISTS local"), "");
  });

  if (engine === "postgresql")
    test("after a recovery conflict cancels a dump on the standby, the next dump reads from the writer", async () => {
      const node = await taker();
      const standby = world.machine(node);
      assertDone(
        await standby.run(
          dialect.operator,
          "ALTER SYSTEM SET max_standby_streaming_delay = 0; SELECT pg_reload_conf();",
        ),
      );
      const taking = node.ask("now");
      await standby.output(
        `timeout 30 sh -c 'until pgrep -f "^postgres: .*[C]OPY"; do :; done' && pkill -STOP -x pg_dump`,
      );
      try {
        assert.equal(await world.ask("ALTER TABLE orders ALTER price SET DEFAULT 0"), "");
        const wanted = () => standby.run(dialect.operator, "SELECT mode FROM pg_locks WHERE relation IS NOT NULL");
        await until("the standby to request an exclusive table lock", wanted, ({ stdout }) =>
          stdout.includes("AccessExclusiveLock"),
        );
      } finally {
        await standby.output("pkill -CONT -x pg_dump");
      }
      assert.match((await taking).stderr, /the next attempts read from the writer/);
      await runBackupCommand(node, `check ${await now()}`);
    });

  test("a missing repository is reported, and the timer does not recreate it", async () => {
    await world.keeper.output(`mv ${REPOSITORY} ${REPOSITORY}-aside`);
    try {
      assert.match(await world.tick(), /Cannot back up to .*unable to open config file/);
      assert.match(await runBackupCommand(await writer(), "look"), /^trouble /m);
    } finally {
      await world.keeper.output(`mv -T ${REPOSITORY}-aside ${REPOSITORY}`);
    }
    assert.equal(await world.tick(), "");
  });

  test("a backup is due only if the newest one predates the last scheduled time", async () => {
    await world.keeper.output(`mv ${REPOSITORY} ${REPOSITORY}-aside`);
    try {
      await now();
      const { data } = (await world.snapshots())[0]!;
      // The last scheduled time was just over twelve hours ago.
      for (const [hours, count] of [
        [11, 1],
        [15, 2],
      ] as const) {
        assertDone(await world.restic(`forget ${(await ids()).join(" ")}`));
        await world.forge(WHOLE, data, daysAgo(hours / 24));
        assert.equal(await world.tick(), "");
        assert.equal((await ids()).length, count, `the newest backup is ${hours} h old`);
      }
    } finally {
      await world.keeper.output(`rm -rf ${REPOSITORY} && mv ${REPOSITORY}-aside ${REPOSITORY}`);
    }
  });

  test("a dropped database can be restored", async () => {
    const [everything, id] = [await world.ask(dialect.everything), await now()];
    assertDone(await world.machine(await writer()).run(dialect.operator, "DROP DATABASE app"));
    await world.restore(id);
    assert.equal(await world.ask(dialect.everything), everything);
  });

  test("if the repository is not writable, a restore aborts and ends the lockout, but succeeds with --discard", async () => {
    const [id] = (await ids()).slice(0, 1) as [string];
    await world.keeper.output(`chmod -R a-w ${REPOSITORY}`);
    try {
      await assert.rejects(
        world.restore(id),
        /Cannot back up app:[^]*--discard\nThe database is unchanged. Applications can connect again/,
      );
      assert.equal(await world.ask("SELECT COUNT(*) FROM orders WHERE words IN ('after', 'AFTER')"), "1");
      await world.restore(id, { discard: true });
      assert.equal(await world.ask("SELECT COUNT(*) FROM orders WHERE words IN ('after', 'AFTER')"), "0");
    } finally {
      await world.keeper.output(`chmod -R u+w ${REPOSITORY}`);
    }
  });

  test("backups older than keepDays are removed, except those of other clusters", async () => {
    const { data } = (await world.snapshots()).find((each) => each.data !== "other")!;
    const old = await world.forge(WHOLE, data, daysAgo(31));
    const kept = [await world.forge(WHOLE, data, daysAgo(29)), await world.forge(WHOLE, "other", daysAgo(400))];
    const there = await ids();
    assert.ok([old, ...kept].every((id) => there.includes(id)));
    const id = await now();
    assert.deepEqual(await ids(), [...there.filter((each) => each !== old), id]);
  });

  test("a scheduled backup reports an unreachable backup host, and moves to another node if the backup node is down", async () => {
    await world.wants({ path: `${REPOSITORY}-2` });
    assertDone(await world.push());
    const node = await taker();
    await world.keeper.output("systemctl stop ssh");
    assert.match(await world.tick(), /Cannot back up to .*Connection refused/);
    assert.match(
      await runBackupCommand(node, "look"),
      /^failed .*Connection refused[^]*^trouble .*Connection refused/m,
    );
    await world.keeper.output("systemctl start ssh");
    const away = world.machine(node);
    await away.output("systemctl stop mariadb patroni 2>/dev/null || :");
    assert.equal(await world.tick(), "");
    assert.equal((await ids()).length, 1);
    await world.wants();
    assertDone(await world.push([world.cluster.servers.indexOf(away)]));
    assertDone(await world.push());
  });

  test("existing backups stay readable after a password rotation, and a repository with an unknown password is refused", async () => {
    const there = await ids();
    await world.wants({}, `${PASSWORD}, but another`);
    assert.match(assertDone(await world.push()).stdout, /added the new password to the repository/);
    assert.deepEqual(await ids(), there);
    await world.wants({ path: `${REPOSITORY}-2` }, `${PASSWORD}, but a third`);
    assertRefused(await world.push(), /wrong password/);
    await world.wants();
    assertDone(await world.push());
  });

  test("`check` confirms an append-only host, and fails if the key can delete backups or run commands", async () => {
    const rclone = (how: string) => world.allow(`restrict,command="rclone serve restic --stdio ${how} ${REPOSITORY}"`);
    await rclone("--append-only");
    // Change the password in the same run. The secrets push cannot test it before the new settings arrive.
    await world.wants({ appendOnly: true }, `${PASSWORD}, but a fourth`);
    assertDone(await world.push());
    const check = `check ${await now()}`;
    assert.match(await runBackupCommand(await taker(), check), /the backup key cannot delete backups/);
    await now();
    await rclone("");
    await assert.rejects(runBackupCommand(await taker(), check), /the backup key can delete backups/);
    await world.allow("restrict");
    await assert.rejects(runBackupCommand(await taker(), check), /the backup key can run any command/);
  });

  test("after all servers are lost, a rebuilt cluster keeps the old backups and restores every row", async (t) => {
    const [everything, id] = [await world.ask(dialect.everything), await now()];
    await world.wants({ keepDays: 1 });
    world.cluster.password = "ThePasswordOfAnotherRootSecret";
    const there = await ids();
    await world.cluster.foundAnew();
    await world.stopTimers();
    await world.serves();
    assert.match(await world.ask("SELECT * FROM orders"), /exist/);
    await now();
    const all = await ids();
    assert.ok(there.every((each) => all.includes(each)));
    t.diagnostic(await world.restore(id));
    assert.equal(await world.ask(dialect.everything), everything);
    // Stop the writer, to check that another node has the rows too.
    await world.machine(await writer()).output("systemctl stop mariadb patroni 2>/dev/null || :");
    await until(
      "the new writer to return all rows",
      () => world.ask(dialect.everything),
      (said) => said === everything,
      { seconds: 60 },
    );
  });

  test("removing `backup` from the stack file removes its files and units from the server", async () => {
    const at = world.cluster.servers.indexOf(world.machine(await writer()));
    const machine = world.cluster.servers[at]!;
    await machine.output("systemctl start ha-cluster-backup.timer");
    world.cluster.rest = {};
    assertDone(await world.cluster.pushSecrets(at));
    assertDone(await world.cluster.push(at));
    const left =
      "find /etc/ha-cluster /etc/systemd -path '*ha-cluster*backup*'; systemctl list-units --all --no-legend 'ha-cluster-backup*'";
    assert.equal(await machine.output(left), "");
  });
}
