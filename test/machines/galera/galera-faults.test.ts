import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertFlushed, COMMITS } from "../harness/disks.ts";
import { testRollingUpdates } from "../harness/updates.ts";
import { until } from "../../../clients/process/poll.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { ALL_NODES, databaseFaults, otherNodes } from "../harness/database-faults.ts";
import { assertDone } from "../harness/databases.ts";
import { TestDatabaseCluster } from "../harness/rendered-databases.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let cluster: TestDatabaseCluster;

before(async () => {
  site = Site.open();
  cluster = await new TestDatabaseCluster(site, "galera").bootstrap();
});
after(() => site.close());

const { on, powerOff, powerOn, cut, peersOf, common, losesNothing } = databaseFaults(() => cluster, "mariadb");
const sql = (at: number, statement: string): Promise<string> => on(at, `mariadb -N -e "${statement}"`);

losesNothing({
  ...common,
  "the writer's MariaDB is killed": { inject: (at) => on(at, "systemctl kill --kill-whom=main -s KILL mariadb") },
  "another node loses its power": {
    selectTarget: async () => otherNodes(await cluster.waitForWriter())[0]!,
    inject: powerOff,
    heal: powerOn,
  },
});

test("every node has the shortened evs.join_retrans_period after a restart", async () => {
  for (const at of ALL_NODES)
    assert.match(await sql(at, "SELECT @@wsrep_provider_options"), /join_retrans_period = PT0.1S/);
});

test("system accounts cannot log in remotely, and application servers cannot reach a node directly", async () => {
  const at = await cluster.waitForWriter();
  const login = (user: string, password: string) =>
    cluster.runAsClient(
      `MYSQL_PWD=${password} mariadb --skip-ssl -h $DATABASE_HOST -u ${user} -Ne 'SELECT 1; SELECT * FROM mysql.global_priv' 2>&1 || :`,
    );
  assert.match(await login("$DATABASE_USER", "$DATABASE_PASSWORD"), /SELECT command denied/);
  for (const user of ["root", "mysql", "mariadb.sys", "nobody"])
    for (const password of ["", "$DATABASE_PASSWORD"])
      assert.match(await login(user, password), /Access denied for user/);
  const application = await site.boot("app", ["internal"]);
  await application.output(`ip addr add ${cluster.plan.appServers[0]!.internal}/26 dev eth0`);
  const knock = (port: number) => application.output(`/opt/ha-cluster/ask.sh tcp ${cluster.address(at)} ${port} 1`);
  for (const port of [3306, 4444, 4567, 4568]) assert.equal(await knock(port), "silent", `${port}`);
  assert.match(await application.output(`ip neigh show ${cluster.address(at)}`), /lladdr/);
  application.powerOff();
});

test("a push retries up to four times when MariaDB exits while connecting to its peers", async () => {
  // There is no known way to trigger this failure, so fake its log message.
  const failNextStarts = (times: number) =>
    on(
      0,
      `systemctl stop mariadb; seq ${times} >/run/stumbles; mkdir -p /run/systemd/system/mariadb.service.d
cat >/run/systemd/system/mariadb.service.d/stumbles.conf <<'END'
[Service]
ExecStartPre=+/bin/sh -c '[ -s /run/stumbles ] || exit 0; sed -i 1d /run/stumbles; echo "Failed to open channel: -131 (State not recoverable)"; exit 1'
END
systemctl daemon-reload`,
    );
  await failNextStarts(9);
  assert.match((await cluster.push(0)).stderr, /MariaDB failed to start/);
  assert.equal(await on(0, "wc -l </run/stumbles"), "4");
  await failNextStarts(2);
  assert.match(assertDone(await cluster.push(0)).stdout, /retry 2 of 4[^]*joined and synced/);
  await cluster.waitForWriter();
});

test("every node has the same rows after the preceding faults", async () => {
  await cluster.waitForWriter();
  const rows =
    "mariadb -e 'SET wsrep_sync_wait = 1; SELECT 1 FROM mysql.db' >/dev/null && mariadb-dump --compact app | sha256sum";
  assert.equal(new Set(await Promise.all(ALL_NODES.map((at) => on(at, rows)))).size, 1);
  assert.ok(Number(await sql(0, "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = 'app'")) > 0);
});

test("each commit is flushed by the writer", async (t) => {
  const at = await cluster.waitForWriter();
  await sql(at, "CREATE TABLE app.flushed (i INT AUTO_INCREMENT PRIMARY KEY)");
  t.after(() => sql(at, "SET GLOBAL innodb_flush_log_at_trx_commit = DEFAULT"));
  await assertFlushed(t, { machines: [cluster.servers[at]!], user: "mysql", log: "ib_logfile" }, async (careless) => {
    if (careless) await sql(at, "SET GLOBAL innodb_flush_log_at_trx_commit = 0");
    await cluster.runAsClient(
      `yes 'INSERT INTO flushed () VALUES ();' | head -n ${COMMITS} | MYSQL_PWD=$DATABASE_PASSWORD mariadb -h $DATABASE_HOST -u app app`,
    );
  });
});

test("verify warns about a synced node that has a replication backlog", async () => {
  const writer = await cluster.waitForWriter();
  const slow = otherNodes(writer)[0]!;
  await sql(writer, "CREATE TABLE app.held (i INT PRIMARY KEY, n INT); INSERT INTO app.held VALUES (1, 0)");
  await sql(slow, "SET wsrep_sync_wait = 1; SELECT * FROM app.held");
  const holding = sql(slow, "SET wsrep_on = OFF; BEGIN; SELECT * FROM app.held FOR UPDATE; DO SLEEP(40)").catch(String);
  const holder = () => sql(slow, "SELECT id FROM information_schema.processlist WHERE info LIKE 'DO SLEEP%'");
  const id = await until("the row to be locked", holder, Boolean);
  const writing = sql(writer, "UPDATE app.held SET n = n + 1;".repeat(100));
  const warning = async (at: number) => (await cluster.readStatus(at)).warning?.found;
  assert.match(
    (await until("the backlog warning", () => warning(slow), Boolean, { seconds: 30 }))!,
    /^\d+ transactions are waiting/,
  );
  assert.equal(await warning(writer), undefined);
  await Promise.all([sql(slow, `KILL ${id}`), holding, writing]);
  await until(
    "the backlog warning to clear",
    () => warning(slow),
    (found) => found === undefined,
  );
});

testRollingUpdates(() => cluster, {
  kind: "galera",
  role: "database",
  packages: ["mariadb-server", "galera-4"],
  starts: { mariadb: 1 },
});

test("negative control: the monitor detects lost writes when a writer ignores quorum", async (t) => {
  const writer = await cluster.waitForWriter();
  await on(
    writer,
    "HERE=/opt/ha-cluster; . $HERE/common.sh; . $HERE/galera.sh; galera_set_provider_option pc.ignore_quorum true",
  );
  const lost = await countLostWrites(t, "galera", cluster.runAsClient, async (writes) => {
    await cut(writer, ...peersOf(writer));
    await writes();
    powerOff(writer);
  });
  assert.ok(lost > 0);
});
