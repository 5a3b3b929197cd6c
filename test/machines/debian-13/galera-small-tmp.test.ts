import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { allowBootstrap, assertDone, mainPid, waitUntilSynced } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { TestDatabaseCluster } from "../harness/rendered-databases.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let cluster: TestDatabaseCluster;
/** The node with Debian 13 and a /tmp of 1 MiB. The other two run Debian 12. */
let newest: Machine;

const withoutTmpdir = (files: string): string => files.replaceAll(/^(innodb_tmpdir|Environment=TMPDIR).*\n/gm, "");

before(async () => {
  site = Site.open({ image: "debian-12" });
  cluster = new TestDatabaseCluster(site, "galera");
  const [first] = await Promise.all([cluster.createServer(0), cluster.createServer(1)]);
  site.image = "debian-13";
  newest = await cluster.createServer(2);
  await allowBootstrap(first);
  for (const at of [0, 1, 2]) assertDone(await cluster.push(at, withoutTmpdir));
  await newest.output("mount -o remount,size=1M /tmp");
});
after(() => site.close());

async function sql(at: number, statements: string): Promise<string> {
  const result = await cluster.servers[at]!.run("mariadb -N app", `SET wsrep_sync_wait = 1; ${statements}`);
  return assertDone(result).stdout.trim();
}

/** Returns the tables whose checksum on the newest node is not that of the first one. */
async function listDifferentTables(): Promise<string[]> {
  await sql(2, "SELECT COUNT(*) FROM parents");
  const [first, last] = await Promise.all([0, 2].map(async (at) => (await cluster.readStatus(at)).tableChecksums!));
  assert.deepEqual([...last!.keys()].sort(), ["app.big", "app.parents"]);
  return [...first!.keys()].filter((table) => first!.get(table) !== last!.get(table));
}

test("both MariaDB versions give a table the same checksum", async () => {
  await sql(
    0,
    `CREATE TABLE parents (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(9) CHARSET utf8 UNIQUE, data JSON, id6 INET6,
      kind ENUM('a', 'é'), made TIMESTAMP, body TEXT, FULLTEXT (body), place POINT, twice INT AS (LENGTH(name) * 2));
    CREATE TABLE big (id INT PRIMARY KEY, parent INT REFERENCES parents (id), a CHAR(64), b CHAR(64), CHECK (id > 0));
    CREATE VIEW names AS SELECT name FROM parents;
    INSERT INTO big SELECT seq, NULL, SHA2(seq, 256), SHA2(-seq, 256) FROM seq_1_to_60000`,
  );
  assert.deepEqual(await listDifferentTables(), []);
});

test("verify sees an index that one synced node could not build in /tmp", async () => {
  await sql(0, "ALTER TABLE big ADD INDEX (a)");
  assert.deepEqual(await listDifferentTables(), ["app.big"]);
  assert.deepEqual((await cluster.readStatus(2)).problems, []);
});

test("after a push, the running MariaDB sorts on disk, and the manual's repair works", async () => {
  const pid = await mainPid(newest);
  assertDone(await cluster.push(2));
  assert.equal(await mainPid(newest), pid);
  await sql(2, "SET SESSION wsrep_OSU_method = RSU; ALTER TABLE big ADD INDEX (a)");
  await sql(0, "INSERT INTO parents (name) VALUES ('x'); ALTER TABLE big ADD INDEX (b)");
  assert.deepEqual(await listDifferentTables(), []);
});

test("after a restart, queries sort on disk too", async () => {
  await newest.output("systemctl restart mariadb");
  await waitUntilSynced(newest, 3);
  assert.equal(
    await sql(2, "SELECT COUNT(*) FROM (SELECT DISTINCT CONCAT(a, b, REPEAT(a, 9)) FROM big) AS t"),
    "60000",
  );
});

test("Debian 13's client and the drill's writes reach a 10.11 node without TLS", async () => {
  await cluster.servers[0]!.output("nft flush ruleset"); // only load balancers may connect, and this test has none
  const login = `MYSQL_PWD=${cluster.password} mariadb -h ${cluster.address(0)} -u app`;
  assert.match(await newest.output(`${login} -Ne 'SELECT VERSION()'`), /^10\.11/);
  const before = `VIP=${cluster.address(0)} VIP_PORT=3306 TIMEOUT_SECONDS=10\ntrap 'create_drill_table; exit $?' EXIT\n`;
  assertDone(await cluster.runOnDemandScript(2, "writes.sh", before));
});
