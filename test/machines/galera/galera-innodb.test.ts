import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { parseBackupId, BackupSite } from "../backups/backupSite.ts";
import { assertDone, mainPid } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let world: BackupSite;
let backup: string;
/** Positions of the writer and of another node. */
let writer: number;
let other: number;

before(async () => {
  site = Site.open();
  world = new BackupSite(site, "galera");
  world.cluster.keys = { enforceInnodb: false };
  await world.build();
  writer = await world.cluster.waitForWriter();
  other = (writer + 1) % 3;
});
after(() => site.close());

async function sql(at: number, statements: string): Promise<string> {
  const result = await world.cluster.servers[at]!.run("mariadb -N app", `SET wsrep_sync_wait = 1; ${statements}`);
  return assertDone(result).stdout.trim();
}

async function assertOnAllNodes(query: string, expected: string): Promise<void> {
  assert.deepEqual(await Promise.all([0, 1, 2].map((at) => sql(at, query))), [expected, expected, expected]);
}

const ENGINES = `SELECT GROUP_CONCAT(table_name, ':', engine ORDER BY table_name) FROM information_schema.tables WHERE table_schema = 'app'`;

/** Pushes the key to the running cluster. */
async function enforce(enforceInnodb: boolean): Promise<void> {
  const pids = () => Promise.all(world.cluster.servers.map(mainPid));
  const pidsBefore = await pids();
  world.cluster.keys = enforceInnodb ? {} : { enforceInnodb };
  for (const at of [0, 1, 2]) assertDone(await world.cluster.push(at));
  assert.deepEqual(await pids(), pidsBefore);
}

test("without enforcement, the rows of a MyISAM table stay on the writer, and verify reports it", async () => {
  const created = await world.query(`
CREATE TABLE posts (id INT AUTO_INCREMENT PRIMARY KEY, n INT, twice INT AS (n * 2)) ENGINE=MyISAM ROW_FORMAT=FIXED;
CREATE TABLE log (id INT PRIMARY KEY);
INSERT INTO posts (n) SELECT seq FROM seq_1_to_1000;
CREATE VIEW total AS SELECT COUNT(*), SUM(twice) FROM posts;
CREATE TRIGGER logged AFTER INSERT ON posts FOR EACH ROW INSERT INTO log VALUES (NEW.id);`);
  assert.equal(created, "");
  const states = await Promise.all([writer, other].map((at) => world.cluster.readStatus(at)));
  assert.deepEqual(
    states.map(({ unreplicated }) => unreplicated?.map(({ name, rows }) => `${name} ${rows}`)),
    [["app.posts 1000"], ["app.posts 0"]],
  );
  await world.configureBackup();
  assertDone(await world.push());
  backup = parseBackupId(await world.cluster.servers[writer]!.output("/opt/ha-cluster/backup.sh now"));
});

test("enforcement starts without a restart, and no node creates a table with another engine", async () => {
  await enforce(true);
  assert.equal(await world.query("INSERT INTO log VALUES (0); DELETE FROM log"), "");
  for (const statement of [
    "CREATE TABLE t (i INT) ENGINE=MyISAM",
    "SET sql_mode = ''; CREATE TABLE t (i INT) ENGINE=Aria",
    "CREATE TABLE t ENGINE=MEMORY SELECT 1 AS i",
    "CREATE TABLE t LIKE posts",
    "ALTER TABLE log ENGINE=MyISAM",
  ])
    assert.match(await world.query(statement), /ERROR 1290/, statement);
  await assertOnAllNodes(ENGINES, "log:InnoDB,posts:MyISAM");
  assert.equal(await world.query("CREATE TEMPORARY TABLE t SELECT id FROM posts; SELECT COUNT(*) FROM t"), "1000");
});

test("the conversion that verify suggests brings the rows to all nodes, and keeps views and triggers", async () => {
  const { fix } = (await world.cluster.readStatus(writer)).unreplicated![0]!;
  assert.match(await world.cluster.servers[writer]!.output(/sudo (.*) \(/.exec(fix)![1]!), /1000 rows/);
  assert.equal(await world.query("UPDATE posts SET n = 1; INSERT INTO posts (n) VALUES (1)"), "");
  await assertOnAllNodes("SELECT * FROM total; SELECT COUNT(*) FROM log", "1001\t2002\n1");
  assert.equal(await sql(writer, "SELECT COUNT(*) FROM posts_unreplicated; DROP TABLE posts_unreplicated"), "1000");
  await assertOnAllNodes(ENGINES, "log:InnoDB,posts:InnoDB");
  assert.equal((await world.cluster.readStatus(writer)).unreplicated, undefined);
});

test("a backup that has a MyISAM table is restored as InnoDB", async () => {
  await world.restore(backup, { skipTestRestore: false, discard: true });
  await assertOnAllNodes(`${ENGINES}; SELECT * FROM total`, "log:InnoDB,posts:InnoDB\n1000\t1001000");
});

test("a new node joins by state transfer, and mariadb-upgrade leaves the system tables as they are", async () => {
  world.cluster.servers[other]!.powerOff();
  const node = await world.cluster.createServer(other);
  assertDone(await world.cluster.push(other));
  assert.equal(await sql(other, "SELECT @@enforce_storage_engine, COUNT(*) FROM posts"), "InnoDB\t1000");
  const system = ENGINES.replace("'app'", "'mysql'");
  const engines = await sql(other, system);
  await node.output("mariadb-upgrade --force --skip-write-binlog --silent");
  await assertOnAllNodes(system, engines);
});

test("enforcement can be turned off without a restart", async () => {
  await enforce(false);
  await world.waitUntilServing();
  assert.equal(await world.query("CREATE TEMPORARY TABLE t (i INT) ENGINE=MEMORY"), "");
});
