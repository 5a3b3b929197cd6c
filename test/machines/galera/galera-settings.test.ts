import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { galera } from "../../../core/tiers/database/galera/galera.ts";
import { parseServerUpdateStatus } from "../../../commands/patch/facts.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { ALL_NODES } from "../harness/database-faults.ts";
import {
  collectDatabaseMetrics,
  fakeMemory,
  readSlowQueryLog,
  waitForSlowQuery,
} from "../harness/databaseObservations.ts";
import { assertDone, mainPid } from "../harness/databases.ts";
import { SMALL_MARIADB_FILE } from "../harness/machine.ts";
import { TestDatabaseCluster } from "../harness/rendered-databases.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let cluster: TestDatabaseCluster;

before(async () => {
  site = Site.open();
  cluster = await new TestDatabaseCluster(site, "galera").bootstrap();
  await cluster.waitForWriter();
});
after(() => site.close());

async function select(index: number, columns: string): Promise<string> {
  const result = await cluster.servers[index]!.run("mariadb -N", `SELECT CONCAT_WS(' ', ${columns})`);
  return assertDone(result).stdout.trim();
}

function push(index: number, settings: object) {
  cluster.keys = { settings };
  return cluster.push(index);
}

async function pushWithoutRestart(settings: object): Promise<void> {
  const pid = await mainPid(cluster.servers[0]!);
  const { stdout } = assertDone(await push(0, settings));
  assert.equal(await mainPid(cluster.servers[0]!), pid, stdout);
}

const SIZES = "@@innodb_buffer_pool_size >> 20, @@innodb_log_file_size >> 20, @@max_connections";
const NOON_IN_BERLIN = "TIME(CONVERT_TZ('2024-07-01 10:00', 'UTC', 'Europe/Berlin'))";

test("every node converts between named time zones", async () => {
  for (const index of ALL_NODES) assert.equal(await select(index, NOON_IN_BERLIN), "12:00:00");
});

test("a push loads outdated time zone tables again", async () => {
  await cluster.servers[0]!.output(
    `mariadb mysql -e "SET wsrep_on = OFF, enforce_storage_engine = NULL; DELETE FROM time_zone_name; ALTER TABLE time_zone COMMENT = ''"`,
  );
  const tokyo = NOON_IN_BERLIN.replace("Europe/Berlin", "Asia/Tokyo");
  assert.equal(await select(0, tokyo), "");
  await pushWithoutRestart({});
  assert.equal(await select(0, tokyo), "19:00:00");
  assert.match(assertDone(await cluster.push(0)).stdout, /nothing to change/);
});

const runAsApplication = (statements: string) =>
  cluster.runAsClient(
    `MYSQL_PWD=$DATABASE_PASSWORD mariadb --skip-ssl -h $DATABASE_HOST -u app app <<'SQL'\n${statements}\nSQL`,
  );

test("slow queries reach the journal, without passwords or ha-cluster's own statements, and leave no file", async () => {
  const writer = cluster.servers[await cluster.waitForWriter()]!;
  assert.equal(await readSlowQueryLog(writer, galera, "1s"), "");
  await writer.output(`mariadb -e "SET long_query_time = 0; SELECT 'by root'; CREATE USER a IDENTIFIED BY 'Hidden1'"`);
  await runAsApplication(`SELECT 'fast'; SELECT 'first',\nSLEEP(1.1);
SET long_query_time = 0; SELECT PASSWORD('Hidden2'); SELECT 'last'`);
  const log = await waitForSlowQuery(writer, galera, "'last'");
  assert.match(
    log,
    /^db \S+ slow: duration: \d{4} ms {2}app@app {2}rows examined: 0 {2}SELECT 'first', SLEEP\(1.1\);$/m,
  );
  assert.doesNotMatch(log, /fast|by root/);
  for (const server of cluster.servers)
    assert.equal(await server.output("journalctl -a | cat - /var/lib/mysql/*slow.log | grep Hidden || :"), "");
  assert.equal(await writer.output("stat -c %s /var/lib/mysql/ha-cluster-slow.log"), "0");
  await assert.rejects(readSlowQueryLog(writer, galera, "no time at all"), /Failed to parse/);
});

test("the metrics count the applications' connections, and the size of the databases", async () => {
  const writer = cluster.servers[await cluster.waitForWriter()]!;
  const before = await collectDatabaseMetrics(writer);
  assert.deepEqual([before["connections"], before["lag_transactions"]], [0, 0]);
  await runAsApplication(
    "CREATE TABLE large (PRIMARY KEY (seq)) SELECT seq, REPEAT('x', 1000) filler FROM seq_1_to_20000",
  );
  const session = runAsApplication("DO SLEEP(300)").catch(() => "");
  const read = () => collectDatabaseMetrics(writer);
  const during = await until("the connection to be counted", read, ({ connections }) => connections === 1, {
    seconds: 60,
  });
  await writer.output("mariadb -e 'KILL USER app'");
  await session;
  assert.equal(during["connection_limit"], Number(await writer.output("mariadb -Ne 'SELECT @@max_connections'")));
  assert.ok(during["size_bytes"]! > before["size_bytes"]! + 20e6);
});

test("a new size of the write-set cache waits for a restart, after which the node catches up incrementally", async () => {
  const node = cluster.servers[0]!;
  const readSize = async () => /gcache.size = (\w+)/.exec(await select(0, "@@wsrep_provider_options"))![1];
  const listRestarts = async () =>
    parseServerUpdateStatus(assertDone(await node.patch("database", "look", "cached")).stdout).daemonsNeedingRestart;
  const pid = await mainPid(node);
  assert.deepEqual(await listRestarts(), []);
  // The cache follows the disk once the test machine's size is gone.
  await node.output(`sed -i /^write_set/d ${SMALL_MARIADB_FILE}`);
  assert.match((await cluster.readStatus(0)).pendingRestart!, /from 128 to \d{3,4} MiB/);
  cluster.keys = { writeSetCache: 256 };
  assertDone(await cluster.push(0));
  assert.deepEqual([await mainPid(node), await readSize()], [pid, "128M"]);
  assert.match((await cluster.readStatus(0)).pendingRestart!, /from 128 to 256 MiB/);
  assert.deepEqual(await listRestarts(), ["database"]);

  // Fill the old cache more than once, so that it has wrapped around.
  for (const letter of "abcd") await runAsApplication(`UPDATE large SET filler = REPEAT('${letter}', 1000)`);
  await node.output("systemctl stop mariadb");
  await cluster.servers[1]!.output("mariadb app -e 'DELETE FROM large WHERE seq > 7'");
  const cursor = await node.output("journalctl -q -n 0 --show-cursor | sed 's/.*: //'");
  await node.output("systemctl start mariadb");
  await cluster.waitForWriter();
  assert.match(await node.output(`journalctl -u mariadb --after-cursor '${cursor}'`), /IST received/);
  assert.deepEqual([await readSize(), await select(0, "(SELECT COUNT(*) FROM app.large)")], ["256M", "7"]);
  assert.equal((await cluster.readStatus(0)).pendingRestart, undefined);
  await node.output(`echo write_set_cache = 256 >>${SMALL_MARIADB_FILE}`);
});

test("a running node is sized from its memory, and settings override the sizes", async (t) => {
  await cluster.servers[0]!.output(`sed -i /^innodb/d ${SMALL_MARIADB_FILE}`);
  await fakeMemory(cluster.servers[0]!, 4);
  // One session writes throughout the resize, and another keeps a transaction open.
  await cluster.servers[0]!.output("mariadb app -e 'CREATE TABLE writes (at DATETIME(6) PRIMARY KEY)'");
  const [longestGap] = await Promise.all([
    cluster.servers[0]!.output(`set -e
repeat() { until [ -e /run/resized ]; do echo "$1"; sleep 0.2; done; }
{ echo "BEGIN; INSERT INTO writes VALUES ('2000-01-01');"; repeat 'DO 1;'; } | mariadb app &
repeat 'INSERT INTO writes VALUES (NOW(6));' | mariadb app
wait $!
mariadb -N app -e 'SELECT MAX(gap) / 1e6 FROM (SELECT TIMESTAMPDIFF(MICROSECOND, LAG(at) OVER (ORDER BY at), at) gap FROM writes) gaps'`),
    pushWithoutRestart({ wait_timeout: 600 }).finally(() => cluster.servers[0]!.output("touch /run/resized")),
  ]);
  t.diagnostic(`longest gap between writes: ${longestGap} s`);
  assert.ok(Number(longestGap) < 5);
  assert.equal(await select(0, SIZES), "1920 240 512");
  await pushWithoutRestart({ innodb_buffer_pool_size: "128M", innodb_log_file_size: "96M", max_connections: 151 });
  assert.equal(await select(0, SIZES), "128 96 151");
  await pushWithoutRestart({});
  assert.equal(await select(0, SIZES), "1920 240 512");
});

test("a resized server gets new sizes at its next start", async () => {
  await fakeMemory(cluster.servers[0]!, 2);
  await cluster.servers[0]!.output("systemctl restart mariadb");
  await cluster.waitForWriter();
  assert.equal(await select(0, SIZES), "640 96 500");
});

test("dynamic settings are set and removed without a restart", async () => {
  const columns = "@@slow_query_log, @@long_query_time, QUOTE(@@sql_mode), @@time_zone, @@tx_isolation, @@init_connect";
  const defaults = await select(0, columns);
  await pushWithoutRestart({
    slow_query_log: false,
    long_query_time: 0.5,
    sql_mode: "",
    default_time_zone: "+01:00",
    transaction_isolation: "READ-COMMITTED",
    init_connect: 'SET @a = "$(id) # text"',
    performance_schema: false, // not dynamic, but already off
  });
  assert.equal(await select(0, columns), `OFF 0.500000 '' +01:00 READ-COMMITTED SET @a = "$(id) # text"`);
  await pushWithoutRestart({});
  assert.equal(await select(0, columns), defaults);
});

test("invalid settings are refused before any file changes", async () => {
  for (const [settings, cause] of [
    [{ no_such_option: 1 }, /unknown variable 'no_such_option/],
    [{ slow_query_log: "maybe" }, /'maybe' wasn't recognized/],
    [{ innodb_io_capacity: 1 }, /adjusted to 100/],
    [{ binlog_form: "ROW" }, /binlog_form is not the full name/],
    [{ character_set_server: "latin1" }, /COLLATION/],
    [{ innodb_buffer_pool_size: "3G" }, /exceeds the memory/],
  ] as const) {
    const { stderr } = await push(0, settings);
    assert.match(stderr, /refused, nothing was touched[^]*database\.settings/);
    assert.match(stderr, cause);
  }
});

test("while a peer is down, a setting that needs a restart is rolled back together with the dynamic settings", async () => {
  const pid = await mainPid(cluster.servers[0]!);
  await cluster.servers[1]!.output("systemctl stop mariadb");
  const { stderr } = await push(0, { connect_timeout: 7, innodb_ft_min_token_size: 2 });
  await cluster.servers[1]!.output("systemctl start mariadb");
  assert.match(stderr, /Cannot restart MariaDB to apply database\.settings\.innodb_ft_min_token_size/);
  assert.equal(await select(0, "@@connect_timeout"), "10");
  assert.equal(await mainPid(cluster.servers[0]!), pid);
});

test("a setting that needs a restart is rolled out without losing a write", async (t) => {
  await cluster.waitForWriter();
  const lost = await countLostWrites(t, "galera", cluster.runAsClient, async () => {
    for (const index of ALL_NODES) assertDone(await push(index, { innodb_ft_min_token_size: 2 }));
  });
  assert.equal(lost, 0);
  for (const index of ALL_NODES) assert.equal(await select(index, "@@innodb_ft_min_token_size"), "2");
});

test("a restart succeeds even if MariaDB never finishes its shutdown", async (t) => {
  const server = cluster.servers[2]!;
  // The real deadlock is rare, so send a signal that MariaDB ignores.
  await server.output(`mkdir -p /run/systemd/system/mariadb.service.d
printf '[Service]\\nKillSignal=SIGWINCH\\n' >/run/systemd/system/mariadb.service.d/hangs.conf
systemctl daemon-reload`);
  const lost = await countLostWrites(t, "galera", cluster.runAsClient, async () => {
    assertDone(await push(2, { innodb_ft_min_token_size: 4 }));
  });
  assert.equal(lost, 0);
  assert.equal(await select(2, "@@innodb_ft_min_token_size"), "4");
  assert.equal(await server.output("systemctl is-active mariadb; pgrep -cx mariadbd"), "active\n1");
});
