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

/** Those of every day, and all that can go wrong with them; on a cluster of its own. */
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

  test("a backup shows no secret", async () => assertTakenInSecret(world.machine(await taker())));

  test("known-bad: a dump that comes back with other rows, and one that ends early", async () => {
    const other = await world.forge(`${dialect.treacherous}\n${WHOLE}`, "other");
    await assert.rejects(
      runBackupCommand(await taker(), `check ${other}`),
      /other rows than it has[^]*in the backup 1 [^]*restored +0 /,
    );
    await assert.rejects(runBackupCommand(await writer(), `beside ${other}`), /other rows than it has/);
    assert.match(await world.ask("SELECT 1", `app_${other}`), /Unknown database|does not exist/);
    await assert.rejects(
      world.restore(await world.forge(dialect.treacherous, "other")),
      /is not whole[^]*Nothing was changed/,
    );
  });

  test("a dump that dies in its midst is no backup", async () => {
    const [node, there] = [await taker(), await ids()];
    const taking = node.ask("now");
    await world.machine(node).output(`timeout 30 sh -c 'until pkill -KILL -x ${dialect.dumper}; do :; done'`);
    const { code, stderr } = await taking;
    assert.equal(code, 1);
    assert.match(stderr, /no backup was taken/);
    assert.deepEqual(await ids(), there);
    assert.equal(await world.keeper.output(`ls ${REPOSITORY}/locks`), "");
  });

  test("a backup that does not load is refused; untried it leaves applications shut out and no backup is taken of it, until another restore", async () => {
    const everything = await world.ask(dialect.everything);
    const bad = await world.forge(`CREATE TABLE half (id INT PRIMARY KEY);\nNONSENSE;\n${WHOLE}`, "other");
    await assert.rejects(world.restore(bad, { untried: false }), /does not load[^]*Nothing was changed/);
    const said = await world.restore(bad).then(String, String);
    assert.match(said, /does not load: .*NONSENSE[^]*applications stay locked out/);
    assert.match(await world.ask("SELECT 1"), dialect.shut);
    assert.match(await runBackupCommand(await taker(), "look"), /^shut app$/m);
    await assert.rejects(now(), /a restore has not come to its end/);
    // As a second operator's verb does, which began before the first one's and has touched nothing.
    await assert.rejects(
      runBackupCommand(requireNodeWithRole("writer", await world.nodes()), "resume"),
      /another restore has left database app half/,
    );
    assertDone(await world.push());
    assert.match(await world.ask("SELECT 1"), dialect.shut);
    await world.restore(idIn(said));
    for (const verb of ["shut", "resume"])
      await runBackupCommand(requireNodeWithRole("writer", await world.nodes()), verb);
    assert.equal(await world.ask(dialect.everything), everything);
  });

  test("a table that is not replicated is told of", async () => {
    // Galera's other nodes refuse the table, so it is created on the node that takes the backup.
    const node = engine === "galera" ? await taker() : requireNodeWithRole("writer", await world.nodes());
    assertDone(await world.machine(node).run(dialect.operator, dialect.local));
    assert.match(await runBackupCommand(await taker(), "now"), /WARNING: .*: local$/);
    assert.match(await runBackupCommand(await taker(), "look"), /^omits local$/m);
    assert.equal(await world.ask("DROP TABLE IF EXISTS local"), "");
  });

  if (engine === "postgresql")
    test("a dump that the standby gives up for the writer's sake is read from the writer the next time", async () => {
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
        await until("the standby to want that table", wanted, ({ stdout }) => stdout.includes("AccessExclusiveLock"));
      } finally {
        await standby.output("pkill -CONT -x pg_dump");
      }
      assert.match((await taking).stderr, /the next tries read from the writer/);
      await runBackupCommand(node, `check ${await now()}`);
    });

  test("a repository that is gone is told of, and no timer makes another", async () => {
    await world.keeper.output(`mv ${REPOSITORY} ${REPOSITORY}-aside`);
    try {
      assert.match(await world.tick(), /can't go to .*unable to open config file/);
      assert.match(await runBackupCommand(await writer(), "look"), /^trouble /m);
    } finally {
      await world.keeper.output(`mv -T ${REPOSITORY}-aside ${REPOSITORY}`);
    }
    assert.equal(await world.tick(), "");
  });

  test("the next one falls due at the hour of the schedule, and not before", async () => {
    await world.keeper.output(`mv ${REPOSITORY} ${REPOSITORY}-aside`);
    try {
      await now();
      const { data } = (await world.snapshots())[0]!;
      // That hour was a little more than twelve ago.
      for (const [hours, count] of [
        [11, 1],
        [15, 2],
      ] as const) {
        assertDone(await world.restic(`forget ${(await ids()).join(" ")}`));
        await world.forge(WHOLE, data, daysAgo(hours / 24));
        assert.equal(await world.tick(), "");
        assert.equal((await ids()).length, count, `the newest is ${hours} h old`);
      }
    } finally {
      await world.keeper.output(`rm -rf ${REPOSITORY} && mv ${REPOSITORY}-aside ${REPOSITORY}`);
    }
  });

  test("a database that was dropped comes back", async () => {
    const [everything, id] = [await world.ask(dialect.everything), await now()];
    assertDone(await world.machine(await writer()).run(dialect.operator, "DROP DATABASE app"));
    await world.restore(id);
    assert.equal(await world.ask(dialect.everything), everything);
  });

  test("where the host takes nothing more a restore lets applications in again, and goes on when told to discard", async () => {
    const [id] = (await ids()).slice(0, 1) as [string];
    await world.keeper.output(`chmod -R a-w ${REPOSITORY}`);
    try {
      await assert.rejects(
        world.restore(id),
        /no backup was taken[^]*--discard\nThe database is unchanged. Applications can connect again/,
      );
      assert.equal(await world.ask("SELECT COUNT(*) FROM orders WHERE words IN ('after', 'AFTER')"), "1");
      await world.restore(id, { discard: true });
      assert.equal(await world.ask("SELECT COUNT(*) FROM orders WHERE words IN ('after', 'AFTER')"), "0");
    } finally {
      await world.keeper.output(`chmod -R u+w ${REPOSITORY}`);
    }
  });

  test("backups are removed when they are older than keepDays, but for those of other data", async () => {
    const { data } = (await world.snapshots()).find((each) => each.data !== "other")!;
    const old = await world.forge(WHOLE, data, daysAgo(31));
    const kept = [await world.forge(WHOLE, data, daysAgo(29)), await world.forge(WHOLE, "other", daysAgo(400))];
    const there = await ids();
    assert.ok([old, ...kept].every((id) => there.includes(id)));
    const id = await now();
    assert.deepEqual(await ids(), [...there.filter((each) => each !== old), id]);
  });

  test("one that is due fails while the host is away, says why, and is taken by another node when its own is away too", async () => {
    await world.wants({ path: `${REPOSITORY}-2` });
    assertDone(await world.push());
    const node = await taker();
    await world.keeper.output("systemctl stop ssh");
    assert.match(await world.tick(), /can't go to .*Connection refused/);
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

  test("another password opens the backups from before; one that nobody knows is refused", async () => {
    const there = await ids();
    await world.wants({}, `${PASSWORD}, but another`);
    assert.match(assertDone(await world.push()).stdout, /opens by the new password/);
    assert.deepEqual(await ids(), there);
    await world.wants({ path: `${REPOSITORY}-2` }, `${PASSWORD}, but a third`);
    assertRefused(await world.push(), /wrong password/);
    await world.wants();
    assertDone(await world.push());
  });

  test("a host that only adds is shown to; one that deletes, or gives a shell, is told of", async () => {
    const rclone = (how: string) => world.allow(`restrict,command="rclone serve restic --stdio ${how} ${REPOSITORY}"`);
    await rclone("--append-only");
    // With another password at once, which the secrets alone can't try.
    await world.wants({ appendOnly: true }, `${PASSWORD}, but a fourth`);
    assertDone(await world.push());
    const check = `check ${await now()}`;
    assert.match(await runBackupCommand(await taker(), check), /lets these servers delete nothing/);
    await now();
    await rclone("");
    await assert.rejects(runBackupCommand(await taker(), check), /lets these servers delete backups/);
    await world.allow("restrict");
    await assert.rejects(runBackupCommand(await taker(), check), /runs whatever these servers ask/);
  });

  test("all machines are lost: a cluster that is built anew keeps the backups of the old one, and gets every row", async (t) => {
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
    // From another node.
    await world.machine(await writer()).output("systemctl stop mariadb patroni 2>/dev/null || :");
    await until(
      "all rows",
      () => world.ask(dialect.everything),
      (said) => said === everything,
      { seconds: 60 },
    );
  });

  test("without `backup` nothing of it is left on a machine", async () => {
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
