import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  createPointInTimeBackup,
  listLogChains,
  describeRecoveryWindows,
} from "../../../operations/backup/pointInTime";
import { scopeToDatabase, runBackupCommand, requireNodeWithRole } from "../../../operations/backup/nodes";
import { until } from "../../../clients/poll";
import { lostWrites } from "../../monitors/writes";
import { faultsOf } from "../harness/database-faults";
import { assertDone } from "../harness/databases";
import { Site } from "../harness/site";
import { REPOSITORY } from "./backupHost";
import { daysAgo, World } from "./backupSite";
import { moment } from "../../support/nextSecond";

const CHAIN = "/var/lib/ha-cluster/backup/chain";

/** For each engine, a command that makes the next part of the log chain unavailable. */
const LOSES: Record<string, string> = {
  galera: "mariadb -e 'FLUSH LOCAL BINARY LOGS' && rm $(ls /var/lib/mysql/ha-cluster-log.0* | tail -n 2 | head -n 1)",
  // WAL segments are numbered from 1, so segment 0 never exists.
  postgresql: `sed -i 's/ [0-9]*$/ 0/' ${CHAIN}`,
};

/** Tests enabling log archiving on a running cluster, and point-in-time recovery. The tests build on each other. */
export function moments(engine: string): void {
  let site: Site;
  let world: World;
  let good: { second: number; everything: string };
  before(async () => {
    site = Site.open();
    world = new World(site, engine);
    world.has(["blog"], { author: { writes: ["blog"] } });
    await world.build();
  });
  after(() => site.close());

  const chains = async () => listLogChains(await world.nodes());
  const taker = async () => requireNodeWithRole("taker", await world.nodes());
  const at = async (second: number, database = "app", say: (text: string) => void = () => undefined) =>
    createPointInTimeBackup(scopeToDatabase(database, await world.nodes()), second, undefined, say);
  const post = async (id: number) =>
    assert.equal(await world.askAs("author", "blog", `INSERT INTO posts VALUES (${id})`), "");
  async function postsAt(second: number): Promise<string> {
    const id = await at(second, "blog");
    await runBackupCommand(requireNodeWithRole("writer", scopeToDatabase("blog", await world.nodes())), `beside ${id}`);
    return (await world.askAs("author", `blog_${id}`, "SELECT id FROM posts ORDER BY 1")).replaceAll("\n", " ");
  }
  const { common, lostBy } = faultsOf(() => world.cluster, "");

  test("enabling log archiving and taking the first base backup loses no concurrent write", async (t) => {
    await world.wants({ logDays: 2 });
    const lost = await lostWrites(t, engine, world.cluster.client, async () => {
      assertDone(await world.push());
      await world.serves();
      assert.equal(await world.tick(), "");
    });
    assert.equal(lost, 0);
    assert.equal((await chains()).length, 1);
    assert.match(await runBackupCommand(await taker(), "look"), /^log \d{10}$/m);
  });

  test("the second before an accidental DELETE is restored exactly, even if the timer has not uploaded that log yet", async (t) => {
    const { schema, everything } = world.dialect;
    assert.equal(await world.ask(schema), "");
    assert.equal(await world.tick(), "");
    assert.equal(await world.ask("UPDATE orders SET words = 'the last' WHERE id = 7"), "");
    if (engine === "galera") {
      assert.match(await world.ask("SET timestamp = 2000000000"), /denied/);
      // This statement names no database, and the previous log entry belongs to a different one.
      assert.equal(await world.askAs("author", "blog", "ALTER DATABASE COLLATE utf8mb4_danish_ci"), "");
    }
    good = { everything: await world.ask(everything), second: await moment() };
    assert.equal(await world.ask("DELETE FROM orders WHERE id > 5; DROP VIEW dear"), "");
    await world.restore(await at(good.second, "app", (text) => t.diagnostic(text)));
    assert.equal(await world.ask(everything), good.everything);
    assert.equal(await world.machine(await taker()).output("ls /var/lib | grep scratch || :"), "");
  });

  test("recovery to a time after an earlier restore excludes a transaction that was still open", async () => {
    assert.equal(await world.askAs("author", "blog", "CREATE TABLE posts (id INT PRIMARY KEY)"), "");
    await post(1);
    await world.cluster.client("echo 'touch /run/is-open; while [ -e /run/is-open ]; do sleep 0.1; done' >/run/waits");
    const open = world.askAs(
      "author",
      "blog",
      "BEGIN; INSERT INTO posts VALUES (2);\n\\! sh /run/waits\nINSERT INTO posts VALUES (3); COMMIT;",
    );
    await until(
      "the transaction to open",
      () => world.cluster.client("ls /run"),
      (said) => said.includes("is-open"),
    );
    const second = await moment();
    await world.cluster.client("rm /run/is-open");
    assert.equal(await open, "");
    assert.equal(await postsAt(second), "1");
  });

  test("a time outside the log is refused with the available periods, and a corrupted log is refused", async () => {
    const { from } = (await chains())[0]!;
    await assert.rejects(at(from - 1), /No log covers .*\nany time from/);
    const second = await moment();
    await world.keeper.output("touch /run/before");
    await runBackupCommand(await taker(), "send");
    const flip = (packs: string) =>
      world.keeper.output(
        `perl -e 'for (@ARGV) { open F, "+<", $_; seek F, 30, 0; read F, $b, 1; seek F, 30, 0; print F $b ^ "\\1" }' ${packs}`,
      );
    const packs = await world.keeper.output(`find ${REPOSITORY}/data -type f -newer /run/before | xargs`);
    await flip(packs);
    await assert.rejects(at(second), /Cannot read logs.tar of snapshot \w+/).finally(() => flip(packs));
  });

  test("the next day's base backup leaves no gap, and expired logs are removed while backups are kept", async () => {
    const { data } = (await chains())[0]!;
    const forge = async (days: number) =>
      /snapshot (\w+) saved/.exec(
        (
          await world.restic(
            `backup --stdin --tag ha-cluster-logs,why=logs,data=${data} --time '${daysAgo(days)}'`,
            "x",
          )
        ).text,
      )![1]!;
    const ids = [await forge(3.1), await forge(2.9), await world.forge("x", data, daysAgo(4))];
    const node = await taker();
    await world.machine(node).output(`awk '{ $3 -= 86400; print }' ${CHAIN} >/run/chain && cp /run/chain ${CHAIN}`);
    await runBackupCommand(node, "now");
    const all = await chains();
    assert.deepEqual([all.length, describeRecoveryWindows(all).length], [2, 1]);
    const { stdout } = await world.restic("snapshots");
    assert.deepEqual(
      ids.map((id) => stdout.includes(id)),
      [false, true, true],
    );
  });

  test("a new log chain starts if a log file is lost before its upload", async () => {
    await post(4);
    const missed = await moment();
    await world.machine(await taker()).output(LOSES[engine]!);
    assert.equal(await world.tick(), "");
    assert.equal(describeRecoveryWindows(await chains()).length, 2);
    await assert.rejects(at(missed), /No log covers/);
  });

  test("a new log chain starts if the repository has lost a log part", async () => {
    for (let parts = 1; parts < 3; parts++) assert.equal(await world.tick(), "");
    const { base, parts } = (await chains()).at(-1)!;
    assertDone(await world.restic(`forget ${parts[1]!.id}`));
    assert.equal(await world.tick(), "");
    assert.notEqual((await chains()).at(-1)!.base, base);
  });

  test("a base backup is postponed after two failures, even while the previous chain continues", async () => {
    const machine = world.machine(await taker());
    await machine.output(`cd $(dirname ${CHAIN})
awk '{ $3 -= 86400; print }' chain >/run/chain && cp /run/chain chain && printf '\\n\\n' >bases`);
    assert.match(await world.tick(), /two base backups in a row failed/);
    await machine.output(`rm $(dirname ${CHAIN})/bases`);
  });

  test("restoring a database that is not in the stack file is refused before any lockout", async () => {
    const { id } = (await world.snapshots())[0]!;
    await assert.rejects(world.restore(id, { database: "shop" }), /has no database shop.*\nNothing was changed/);
  });

  for (const [index, name] of ["the writer loses its power", "all lose their power"].entries())
    test(`${name}: no write is lost, and log archiving continues`, async (t) => {
      assert.equal(await lostBy(t, common[name]!), 0);
      await world.stopTimers();
      assert.equal(await world.tick(), "");
      await post(5 + index);
      assert.equal(await postsAt(await moment()), ["1 2 3 4 5", "1 2 3 4 5 6"][index]);
    });

  test("after all servers are lost, a rebuilt cluster recovers to a point in time from the old cluster's log", async () => {
    world.cluster.password = "ThePasswordOfAnotherRootSecret";
    await world.cluster.foundAnew();
    await world.stopTimers();
    await world.serves();
    await assert.rejects(at(good.second), /add --from/);
    const { data } = (await world.snapshots()).find(({ why }) => why === "moment")!;
    await world.restore(await createPointInTimeBackup(await world.nodes(), good.second, data, () => undefined));
    assert.equal(await world.ask(world.dialect.everything), good.everything);
  });

  if (engine === "galera")
    test("removing `logDays` deletes the binary logs", async () => {
      const logs = () => world.cluster.servers[0]!.output("ls /var/lib/mysql | grep ha-cluster-log || :");
      assert.notEqual(await logs(), "");
      await world.wants();
      assertDone(await world.push([0]));
      assert.equal(await logs(), "");
    });
}
