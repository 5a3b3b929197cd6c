import assert from "node:assert/strict";
import { describe, after, before, test, type TestContext } from "node:test";
import { runBackupCommand, requireNodeWithRole } from "../../../commands/backup/nodes.ts";
import { createPointInTimeBackup } from "../../../commands/backup/pointInTime.ts";
import { waitForNextSecond } from "../../support/nextSecond.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { parseBackupId, BackupSite } from "../backups/backupSite.ts";
import { ALL_NODES, databaseFaults } from "../harness/database-faults.ts";
import { assertDone } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";

const [OLD, NEW] = ["debian-12", "debian-13"];

describe("upgrading Galera to Debian 13", () => {
  let site: Site;
  let world: BackupSite;
  let originalData: string;
  let backup: string;
  const { on, powerOff, common, lostBy } = databaseFaults(() => world.cluster, "mariadb");
  const onAll = (sql: string) => Promise.all(ALL_NODES.map((at) => on(at, `mariadb -N app -e "${sql}"`)));
  const everything = () => world.waitUntilServing().then(() => world.query(world.dialect.selectAll));
  const takeBackup = async () => runBackupCommand(requireNodeWithRole("taker", await world.nodes()), "now");

  async function decommissionNode(at: number): Promise<void> {
    await on(at, "/opt/ha-cluster/farewell.sh database");
    powerOff(at);
  }

  async function createNode(at: number, image: string) {
    site.image = image;
    await world.cluster.createServer(at);
    return world.push([at]);
  }

  async function replace(t: TestContext, at: number, image: string): Promise<string> {
    let said = "";
    const lost = await countLostWrites(t, "galera", world.cluster.runAsClient, async () => {
      await decommissionNode(at);
      said = assertDone(await createNode(at, image)).stdout;
      await world.waitUntilServing();
    });
    assert.equal(lost, 0);
    return said;
  }

  before(async () => {
    site = Site.open({ image: OLD });
    world = new BackupSite(site, "galera");
    world.configureUsers(["blog"], { author: { writes: ["blog"] } });
    await world.build();
    await world.configureBackup({ logDays: 1 });
    assertDone(await world.push());
    await world.waitUntilServing();
    assert.equal(await world.query(world.dialect.schema), "");
    originalData = await everything();
    backup = parseBackupId(await takeBackup());
  });
  after(() => site.close());

  test("the first upgraded node changes only its own system tables, and can return to the old image", async (t) => {
    const tables = "md5sum /var/lib/mysql/mysql/*.frm";
    const before = await on(1, tables);
    assert.match(await replace(t, 0, NEW), /the tables are up to date for 11\.8/);
    assert.equal(await on(1, tables), before);
    const [newer, older] = await onAll("SHOW CREATE TABLE mysql.servers");
    assert.notEqual(newer, older);
    await replace(t, 0, OLD);
    await replace(t, 0, NEW);
  });

  test("a new table has the same definition on both versions, whichever version creates it", async () => {
    for (const at of [0, 2]) {
      const made = `CREATE DATABASE by${at}; CREATE TABLE by${at}.t (a CHAR PRIMARY KEY, b CHAR CHARSET utf8mb4, c CHAR CHARSET utf8)`;
      await on(at, `mariadb -e "${made}"`);
      const all = await onAll(`SET wsrep_sync_wait = 15; SHOW CREATE TABLE by${at}.t`);
      assert.deepEqual(all, [all[2], all[2], all[2]]);
    }
  });

  test("an old node gets incremental and full state transfers from the other old node", async (t) => {
    assert.equal(await lostBy(t, common["the writer loses its power"]!), 0);
    await replace(t, 1, OLD);
  });

  test("two upgraded nodes survive a power failure, and the last old node cannot rejoin once stopped", async (t) => {
    await replace(t, 1, NEW);
    const lost = await countLostWrites(t, "galera", world.cluster.runAsClient, async (writes) => {
      await common["all lose their power"]!.inject(2);
      await writes();
    });
    assert.equal(lost, 0);
    await on(2, "systemctl stop galera-boot && /opt/ha-cluster/farewell.sh database");
    assert.notEqual((await world.cluster.servers[2]!.run("systemctl start mariadb")).code, 0);
    assert.match((await world.cluster.push(2)).stderr, /all other nodes run a newer version/);
  });

  test("after the last node is upgraded, all rows and users are intact and survive a power failure", async (t) => {
    await replace(t, 2, NEW);
    assert.deepEqual(await onAll("SELECT LEFT(VERSION(), 4)"), ["11.8", "11.8", "11.8"]);
    assert.equal(await lostBy(t, common["all lose their power"]!), 0);
    assert.equal(await everything(), originalData);
    assert.equal(await world.queryAs("author", "blog", "SELECT 1"), "1");
    assert.doesNotMatch(assertDone(await world.push()).stdout, /tables are up to date|restarted/);
  });

  test("a backup from the old version restores, and point-in-time recovery works on the new version", async () => {
    await world.query("DROP TABLE none");
    await world.restore(backup, { skipTestRestore: false });
    assert.equal(await everything(), originalData);
    await takeBackup();
    const later = await world.query("CREATE TABLE later (a CHAR PRIMARY KEY) CHARSET utf8mb4; SHOW CREATE TABLE later");
    const second = await waitForNextSecond();
    await world.query("DROP TABLE later");
    await world.restore(await createPointInTimeBackup(await world.nodes(), second, undefined, () => undefined));
    assert.deepEqual([await everything(), await world.query("SHOW CREATE TABLE later")], [originalData, later]);
  });
});
