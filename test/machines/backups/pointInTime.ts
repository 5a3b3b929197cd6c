import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  createPointInTimeBackup,
  listLogChains,
  describeRecoveryWindows,
} from "../../../commands/backup/pointInTime.ts";
import { scopeNodesToDatabase, runBackupCommand, requireNodeWithRole } from "../../../commands/backup/nodes.ts";
import { until } from "../../../clients/process/poll.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { databaseFaults } from "../harness/database-faults.ts";
import { assertDone } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";
import { assertDroppedTableIsRestored } from "./assertDroppedTableIsRestored.ts";
import { REPOSITORY } from "./backupHost.ts";
import { daysAgo, BackupSite, LOG_CHAIN_FILE, parseBackupId } from "./backupSite.ts";
import { waitForNextSecond } from "../../support/nextSecond.ts";
import { registerLogContinuityTests } from "./logContinuity.ts";
import { LOG_FIXTURES } from "./logFixtures.ts";

/** Tests enabling log archiving on a running cluster, and point-in-time recovery. The tests build on each other. */
export function registerPointInTimeTests(engine: string): void {
  // The engines share the code that handles chains in the repository, so one of them tests it.
  const testSharedCode = (title: string, run: () => Promise<void>): void => {
    if (engine === "postgresql") test(title, run);
  };
  let site: Site;
  let backupSite: BackupSite;
  let recoveryPoint: { second: number; everything: string };
  before(async () => {
    site = Site.open();
    backupSite = new BackupSite(site, engine);
    backupSite.configureUsers(["blog"], { author: { writes: ["blog"] } });
    await backupSite.build();
  });
  after(() => site.close());

  const listChains = async () => listLogChains(await backupSite.nodes());
  const findBackupNode = async () => requireNodeWithRole("taker", await backupSite.nodes());
  const createBackupAt = async (second: number, database = "app", log: (text: string) => void = () => undefined) =>
    createPointInTimeBackup(scopeNodesToDatabase(database, await backupSite.nodes()), second, undefined, log);
  const insertPost = async (id: number) =>
    assert.equal(await backupSite.queryAs("author", "blog", `INSERT INTO posts VALUES (${id})`), "");
  async function postsAt(second: number): Promise<string> {
    const id = await createBackupAt(second, "blog");
    await runBackupCommand(
      requireNodeWithRole("writer", scopeNodesToDatabase("blog", await backupSite.nodes())),
      `beside ${id}`,
    );
    return (await backupSite.queryAs("author", `blog_${id}`, "SELECT id FROM posts ORDER BY 1")).replaceAll("\n", " ");
  }
  const { common, lostBy } = databaseFaults(() => backupSite.cluster, "");

  test("enabling log archiving and taking the first base backup loses no concurrent write", async (t) => {
    await backupSite.configureDefaultBackup();
    const lost = await countLostWrites(t, engine, backupSite.cluster.runAsClient, async () => {
      assertDone(await backupSite.push());
      await backupSite.waitUntilServing();
      await backupSite.runEarlierRelease("65dddb98", await findBackupNode(), "due");
    });
    assert.equal(lost, 0);
    assert.equal((await listChains()).length, 1);
    assert.match(await runBackupCommand(await findBackupNode(), "look"), /^log \d{10}$/m);
  });

  test("the second before an accidental DELETE is restored exactly, from an earlier release's chain and a log that is not uploaded yet", async (t) => {
    const { schema, selectAll } = backupSite.dialect;
    assert.equal(await backupSite.query(schema), "");
    const dumpId = parseBackupId(await backupSite.runEarlierRelease("4de125c0", await findBackupNode(), "now"));
    assert.match(await runBackupCommand(await findBackupNode(), `try ${dumpId}`), /3000 rows .*orders/);
    assert.equal(await backupSite.runScheduledBackups(), "");
    assert.equal((await listChains()).length, 1);
    assert.equal(await backupSite.query("UPDATE orders SET words = 'the last' WHERE id = 7"), "");
    if (engine === "galera") {
      assert.match(await backupSite.query("SET timestamp = 2000000000"), /denied/);
      // This statement names no database, and the previous log entry belongs to a different one.
      assert.equal(await backupSite.queryAs("author", "blog", "ALTER DATABASE COLLATE utf8mb4_danish_ci"), "");
    }
    recoveryPoint = { everything: await backupSite.query(selectAll), second: await waitForNextSecond() };
    assert.equal(await backupSite.query("DELETE FROM orders WHERE id > 5; DROP VIEW dear"), "");
    await backupSite.restore(await createBackupAt(recoveryPoint.second, "app", (text) => t.diagnostic(text)));
    assert.equal(await backupSite.query(selectAll), recoveryPoint.everything);
    assert.equal(await backupSite.machine(await findBackupNode()).output("ls /var/lib | grep scratch || :"), "");
  });

  test("recovery to a time after an earlier restore excludes a transaction that was still open", async () => {
    assert.equal(await backupSite.queryAs("author", "blog", "CREATE TABLE posts (id INT PRIMARY KEY)"), "");
    await insertPost(1);
    await backupSite.cluster.runAsClient(
      "echo 'touch /run/is-open; while [ -e /run/is-open ]; do sleep 0.1; done' >/run/waits",
    );
    const open = backupSite.queryAs(
      "author",
      "blog",
      "BEGIN; INSERT INTO posts VALUES (2);\n\\! sh /run/waits\nINSERT INTO posts VALUES (3); COMMIT;",
    );
    await until(
      "the transaction to open",
      () => backupSite.cluster.runAsClient("ls /run"),
      (output) => output.includes("is-open"),
    );
    const second = await waitForNextSecond();
    await backupSite.cluster.runAsClient("rm /run/is-open");
    assert.equal(await open, "");
    assert.equal(await postsAt(second), "1");
  });

  testSharedCode(
    "a time outside the log is refused with the available periods, and a corrupted log is refused",
    async () => {
      const { from } = (await listChains())[0]!;
      await assert.rejects(createBackupAt(from - 1), /No log covers .*\nany time from/);
      const second = await waitForNextSecond();
      await backupSite.backupHost.output("touch /run/before");
      await runBackupCommand(await findBackupNode(), "send");
      const flip = (packs: string) =>
        backupSite.backupHost.output(
          `perl -e 'for (@ARGV) { open F, "+<", $_; seek F, 30, 0; read F, $b, 1; seek F, 30, 0; print F $b ^ "\\1" }' ${packs}`,
        );
      const packs = await backupSite.backupHost.output(`find ${REPOSITORY}/data -type f -newer /run/before | xargs`);
      await flip(packs);
      await assert.rejects(createBackupAt(second), /Cannot read logs.tar of snapshot \w+/).finally(() => flip(packs));
    },
  );

  test("the next day's base backup leaves no gap, and expired logs are removed while backups are kept", async () => {
    const { data } = (await listChains())[0]!;
    const createFakeLogPart = async (days: number) =>
      /snapshot (\w+) saved/.exec(
        (
          await backupSite.restic(
            `backup --stdin --tag ha-cluster-logs,why=logs,data=${data} --time '${daysAgo(days)}'`,
            "x",
          )
        ).text,
      )![1]!;
    const ids = [
      await createFakeLogPart(8.1),
      await createFakeLogPart(7.9),
      await backupSite.createFakeBackup("x", data, daysAgo(9)),
    ];
    const node = await findBackupNode();
    await backupSite.makeBaseBackupDue(backupSite.machine(node));
    await runBackupCommand(node, "now");
    const all = await listChains();
    assert.deepEqual([all.length, describeRecoveryWindows(all).length], [2, 1]);
    const { stdout } = await backupSite.restic("snapshots");
    assert.deepEqual(
      ids.map((id) => stdout.includes(id)),
      [false, true, true],
    );
  });

  test("a dropped table is restored to the second before, with exact FLOAT values", () =>
    assertDroppedTableIsRestored(backupSite));

  registerLogContinuityTests(engine, () => backupSite);

  testSharedCode("a new log chain starts if the repository has lost a log part", async () => {
    for (let parts = 1; parts < 3; parts++) assert.equal(await backupSite.runScheduledBackups(), "");
    const { base, parts } = (await listChains()).at(-1)!;
    assertDone(await backupSite.restic(`forget ${parts[1]!.id}`));
    assert.equal(await backupSite.runScheduledBackups(), "");
    assert.notEqual((await listChains()).at(-1)!.base, base);
  });

  testSharedCode("a base backup is postponed after two failures, even while the previous chain continues", async () => {
    const machine = backupSite.machine(await findBackupNode());
    await backupSite.makeBaseBackupDue(machine);
    await machine.output(`printf '\\n\\n' >$(dirname ${LOG_CHAIN_FILE})/bases`);
    assert.match(await backupSite.runScheduledBackups(), /two base backups in a row failed/);
    await machine.output(`rm $(dirname ${LOG_CHAIN_FILE})/bases`);
  });

  testSharedCode("restoring a database that is not in the stack file is refused before any lockout", async () => {
    const { id } = (await backupSite.snapshots())[0]!;
    await assert.rejects(backupSite.restore(id, { database: "shop" }), /has no database shop.*\nNothing was changed/);
  });

  test("when all servers lose power, no write is lost, and log archiving continues", async (t) => {
    assert.equal(await lostBy(t, common["all lose their power"]!), 0);
    await backupSite.stopTimers();
    assert.equal(await backupSite.runScheduledBackups(), "");
    await insertPost(4);
    assert.equal(await postsAt(await waitForNextSecond()), "1 2 3 4");
  });

  test("`logDays: 0` releases the retained log", async () => {
    const server = backupSite.machine(await findBackupNode());
    const listRetained = () => server.output(LOG_FIXTURES[engine]!.listRetained);
    assert.notEqual(await listRetained(), "");
    await backupSite.configureDefaultBackup({ logDays: 0 });
    assertDone(await backupSite.push([backupSite.cluster.servers.indexOf(server)]));
    assert.equal(await listRetained(), "");
  });

  testSharedCode(
    "after all servers are lost, a rebuilt cluster recovers to a point in time from the old cluster's log",
    async () => {
      backupSite.cluster.password = "ThePasswordOfAnotherRootSecret";
      await backupSite.cluster.bootstrapOnNewMachines();
      await backupSite.stopTimers();
      await backupSite.waitUntilServing();
      await assert.rejects(createBackupAt(recoveryPoint.second), /add --from/);
      const { data } = (await backupSite.snapshots()).find(({ why }) => why === "moment")!;
      await backupSite.restore(
        await createPointInTimeBackup(await backupSite.nodes(), recoveryPoint.second, data, () => undefined),
      );
      assert.equal(await backupSite.query(backupSite.dialect.selectAll), recoveryPoint.everything);
    },
  );
}
