import assert from "node:assert/strict";
import { after, afterEach, before, test } from "node:test";
import { readScripts } from "../harness/bundles.ts";
import { renderScriptInstaller, computeScriptsVersion } from "../../../core/push/render/scripts.ts";
import { until } from "../../../clients/process/poll.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { assertDone, assertRefused, databaseFiles } from "../harness/databases.ts";
import { PostgresCluster } from "../harness/postgresql.ts";
import { PASSWORD } from "../harness/rendered-databases.ts";
import { repackAndPurgeScript } from "../harness/repository.ts";
import { POSTGRESQL_VERSION } from "../harness/image.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let cluster: PostgresCluster;
let writer: number;
let serving = [0, 1, 2];

const decommission = (at: number) => cluster.servers[at]!.run("/opt/ha-cluster/farewell.sh database");
const settings = (): Promise<string> =>
  cluster.servers[writer]!.output("patronictl -c /etc/patroni/config.yml show-config");
const pids = (): Promise<string[]> =>
  Promise.all(cluster.servers.map((each) => each.output("systemctl show -p MainPID patroni etcd")));

const state = (at: number) => cluster.readStatus(at);

before(async () => {
  site = Site.open();
  cluster = await PostgresCluster.build(site, { readPort: 5433 });
  writer = await cluster.waitForWriter();
  assert.equal(await cluster.query("CREATE TABLE first AS SELECT 'kept' AS word"), "");
});
afterEach(async () => {
  writer = await cluster.waitForWriter(serving);
  assert.equal(await cluster.query("SELECT word FROM first"), "kept");
});
after(() => site.close());

test("the nodes form one cluster, and repeating the push changes nothing", async () => {
  const states = await Promise.all(serving.map(state));
  assert.match(states[0]!.cluster!, /^\d{15,}$/);
  for (const each of states)
    assert.deepEqual(each, { problems: [], drift: [], cluster: states[0]!.cluster, dataNodeCount: 3 });
  for (const at of serving) assert.match(assertDone(await cluster.push(at)).stdout, /nothing to change/);
  assert.doesNotMatch(await cluster.servers[writer]!.output("journalctl -q -u patroni --since -5s"), /Traceback/);
});

test("the read port spreads connections over all nodes, and standbys are read-only", async () => {
  const ask = `PGPASSWORD=$DATABASE_PASSWORD psql -At -h $DATABASE_HOST -p 5433 -U $DATABASE_USER app -c "SELECT inet_server_addr(), current_setting('transaction_read_only'), word FROM first"`;
  const wanted = serving.map((at) => `${cluster.address(at)}|${at === writer ? "off" : "on"}|kept`).sort();
  const readers = () => cluster.runAsClient(`for _ in 1 2 3 4 5 6; do ${ask}; done | sort -u`);
  await until("all three to answer", readers, (said) => said === wanted.join("\n"));
});

test("PostgreSQL, Patroni and etcd reject unauthorized clients, and no password is exposed", async () => {
  assert.match(await cluster.query("SELECT 1", PASSWORD, "postgres"), /rejects connection/);
  for (const user of ["app", "replicator"])
    assert.match(await cluster.query("SELECT 1", PASSWORD, user), /authentication failed/);
  assert.equal(await cluster.query("SELECT current_user, usesuper FROM pg_user WHERE usename = session_user"), "app|f");
  const address = cluster.address(writer);
  assert.match(await cluster.runAsClient(`curl -s -X PATCH -d {} http://${address}:8008/config`), /denied/);
  assert.equal(await cluster.runAsClient(`/opt/ha-cluster/ask.sh tcp ${address} 2379 1`), "silent");
  const machine = cluster.servers[writer]!;
  for (const to of [address, cluster.address((writer + 1) % 3)])
    for (const port of [5432, 8008, 2379, 2380]) {
      const ask = (user: string) => machine.output(`runuser -u ${user} /opt/ha-cluster/ask.sh tcp ${to} ${port}`);
      assert.deepEqual([await ask("nobody"), await ask("postgres")], ["closed", "open"]);
    }
  const open = await machine.output(
    "journalctl -q; ps axww; runuser -u nobody -- grep -rs . /etc/patroni /etc/ha-cluster /var/lib/postgresql/ha-cluster || :",
  );
  assert.match(open, /use_pg_rewind/);
  assert.ok(!open.includes(PASSWORD));
});

test("both passwords work during a rotation; afterwards only the new one does, and it can alter existing tables", async (t) => {
  const next = "TheSecondPassword";
  const accept = async (...passwords: string[]) =>
    assertDone(
      await cluster.runOnDemandScript((writer + 1) % 3, "passwords.sh", `passwords='${passwords.join("\n")}'\n`),
    );
  assert.match(await cluster.query("SELECT 1", next), /authentication failed/);
  await accept(PASSWORD, next);
  cluster.password = next;
  const lost = await countLostWrites(t, "postgresql", cluster.runAsClient, async () => {
    for (const at of serving) await cluster.pushSecrets(at);
    assert.equal(await cluster.query("SELECT 1", PASSWORD), "1");
    await accept(next);
  });
  assert.equal(lost, 0);
  assert.match(await cluster.query("SELECT 1", PASSWORD), /authentication failed/);
  assert.equal(await cluster.query("ALTER TABLE first ADD more int"), "");
});

test("changing leaderTtl and strict restarts nothing, and keeps the operator's own settings", async () => {
  await cluster.servers[0]!.output("patronictl -c /etc/patroni/config.yml edit-config --force --quiet -p work_mem=7MB");
  const before = await pids();
  cluster.keys = { leaderTtl: 21, strict: false };
  for (const at of serving) assertDone(await cluster.push(at));
  assert.match(await settings(), /work_mem: 7MB[^]*retry_timeout: 10[^]*synchronous_mode_strict: false[^]*ttl: 21/);
  assert.deepEqual(await pids(), before);
});

test("a manual change to a managed Patroni setting is detected, and a push reverts it", async () => {
  const edit = "patronictl -c /etc/patroni/config.yml edit-config --force --quiet --set synchronous_mode=false";
  await cluster.servers[0]!.output(edit);
  assert.match((await state(0)).drift[0]!.expected, /^synchronous_mode=/);
  assert.match(assertDone(await cluster.push(0)).stdout, /configuration reapplied/);
  assert.equal((await state(0)).drift.length, 0);
  writer = await cluster.waitForWriter();
});

test("a locked, altered or dropped application login is detected, and a push restores it", async () => {
  const [login, standby, before] = [await cluster.runAsClient("echo $DATABASE_USER"), (writer + 1) % 3, await pids()];
  const altered = ["NOLOGIN", "PASSWORD 'other'", "VALID UNTIL '2017-01-01'", "CONNECTION LIMIT 0", "RESET role"];
  const others = [`REVOKE app FROM ${login}`, `DROP ROLE ${login}`];
  for (const statement of [...altered.map((each) => `ALTER ROLE ${login} ${each}`), ...others]) {
    await cluster.sql(writer, statement);
    assert.equal((await state(standby)).drift[0]?.what, "the application's account", statement);
    assertDone(await cluster.push(standby));
    assert.equal(await cluster.query("SELECT current_user"), "app", statement);
  }
  assert.equal((await state(standby)).drift.length, 0);
  assert.deepEqual(await pids(), before);
});

test("the primary's sandboxed Patroni opens the watchdog, and a missing device is reported", async () => {
  const good = cluster.keys;
  const pushed = async (keys: object): Promise<void> => {
    cluster.keys = keys;
    for (const at of serving) assertDone(await cluster.push(at));
  };
  // The test servers share the host's kernel, so the device is /dev/null: it can be opened, but is not a watchdog.
  for (const each of cluster.servers) await each.output("mknod -m 600 /dev/watchdog c 1 3");
  await pushed({ ...good, watchdog: true });
  const at = await cluster.waitForWriter();
  assert.match(await cluster.servers[at]!.output("journalctl -q -o cat -u patroni | grep -i watchdog"), /ioctl/);
  assert.equal((await state(at)).warning, undefined);
  await cluster.servers[at]!.output("systemctl stop patroni && rm /dev/watchdog && systemctl start patroni");
  await cluster.waitForWriter();
  assert.equal((await state(at)).warning?.what, "watchdog");
  await pushed(good);
  assert.equal((await state(at)).warning, undefined);
});

for (const strict of [false, true])
  test(`without a standby, a write ${strict ? "blocks in strict mode" : "is acknowledged"}`, async () => {
    cluster.keys = { leaderTtl: 20, strict };
    for (const at of serving) assertDone(await cluster.push(at));
    await cluster.waitForWriter();
    const synchronous = await cluster.findSynchronousStandby();
    const others = [3 - writer - synchronous, synchronous];
    for (const at of others) await cluster.servers[at]!.output("systemctl stop patroni");
    const names = () => cluster.sql(writer, "SHOW synchronous_standby_names");
    await until("the writer to notice that it has no standby", names, (said) =>
      strict ? said.includes("*") : said === "",
    );
    const write = `timeout 3 psql -XqtAw -h $DATABASE_HOST -U $DATABASE_USER app -c 'UPDATE first SET word = word'`;
    assert.equal(await cluster.runAsClient(`PGPASSWORD=$DATABASE_PASSWORD ${write}; echo $?`), strict ? "124" : "0");
    assert.deepEqual((await state(others[0]!)).problems, [
      { what: "PostgreSQL", expected: "primary or standby", found: "does not answer" },
    ]);
    for (const at of others) assert.match(assertDone(await cluster.push(at)).stdout, /configuration reapplied/);
  });

const editToForceRestart = (text: string): string => text.replace("TimeoutStopSec=180", "TimeoutStopSec=120");

test("a node refuses to stop or restart while a peer is down, and a push restarts that peer", async () => {
  const other = (writer + 1) % 3;
  await cluster.servers[other]!.output("systemctl stop etcd");
  const { code, stderr } = await decommission(writer);
  assert.equal(code, 1);
  assert.match(stderr, /while a peer is unhealthy: on [\d.]+, etcd does not answer/);
  assertRefused(await cluster.push(writer, editToForceRestart), /while a peer is unhealthy/);
  assert.match(assertDone(await cluster.push(other)).stdout, /configuration reapplied/);
});

test("an invalid Patroni configuration and the files of a different engine are refused", async () => {
  assertRefused(await cluster.push(writer, (text) => text.replace("watchdog:", "watchdog: [")), /patroni rejected/);
  const [machine, scripts] = [cluster.servers[writer]!, readScripts("database", "galera")];
  const text = renderScriptInstaller(scripts, "/opt/ha-cluster", "/var/lib/ha-cluster");
  const { stderr } = await machine.run(`sh -s database ${computeScriptsVersion(scripts)}`, text);
  assert.match(stderr, /refused, nothing was touched: the new patch\.sh fails on this server/);
  machine.installScripts("galera");
  const pushed = await machine.push("database", "files", databaseFiles(211));
  machine.installScripts("postgresql");
  assertRefused(pushed, /holds the data of a different database engine/);
});

test("a change to Patroni's configuration is applied without a restart", async () => {
  const before = await pids();
  assertDone(await cluster.push(writer, (text) => text.replace("500ms", "400ms")));
  assert.equal(await cluster.sql(writer, "SHOW wal_retrieve_retry_interval"), "400ms");
  assertDone(await cluster.push(writer));
  assert.deepEqual(await pids(), before);
});

test("a change to Patroni's unit restarts the primary after a switchover, and no write is lost", async (t) => {
  const lost = await countLostWrites(t, "postgresql", cluster.runAsClient, async () => {
    assert.match(assertDone(await cluster.push(writer, editToForceRestart)).stdout, /is the writer now/);
    assertDone(await cluster.push(writer));
  });
  assert.equal(lost, 0);
});

test("an empty replacement for the writer copies the existing data, even if it is permitted to bootstrap", async (t) => {
  const lost = await countLostWrites(t, "postgresql", cluster.runAsClient, async () => {
    assertDone(await decommission(writer));
    cluster.servers[writer]!.powerOff();
    const fresh = await cluster.createServer(writer);
    await fresh.output(
      repackAndPurgeScript("postgresql", ...[`postgresql-${POSTGRESQL_VERSION}`, "patroni", "etcd-server"]),
    );
    await fresh.output("/opt/ha-cluster/postgresql-founding.sh");
    assert.match(
      assertDone(await cluster.push(writer)).stdout,
      /installed postgresql patroni etcd-server[^]*running as standby/,
    );
  });
  assert.equal(lost, 0);
});

test("a standby takes a full copy if the primary no longer has the WAL that it needs", async () => {
  const away = (writer + 1) % 3;
  await cluster.servers[writer]!.output(
    "patronictl -c /etc/patroni/config.yml edit-config --force --quiet -p wal_keep_size=16MB",
  );
  assertDone(await decommission(away));
  await until(
    "the standby's replication slot to be dropped",
    () => cluster.sql(writer, "SELECT count(*) FROM pg_replication_slots"),
    (said) => said === "1",
    { seconds: 60 },
  );
  for (let round = 0; round < 5; round++)
    for (const each of ["SELECT txid_current()", "SELECT pg_switch_wal()", "CHECKPOINT"])
      await cluster.sql(writer, each);
  assert.match(assertDone(await cluster.push(away)).stdout, /taking a full copy/);
  await until(
    "both standbys to have a slot that keeps WAL",
    () => cluster.sql(writer, "SELECT count(*) FROM pg_replication_slots WHERE wal_status IN ('reserved', 'extended')"),
    (said) => said === "2",
  );
});

test("no write is lost when a datacenter is removed, each remaining node is stopped in turn, and it is added again", async (t) => {
  const lost = await countLostWrites(t, "postgresql", cluster.runAsClient, async (writes) => {
    assertDone(await decommission(0));
    cluster.keys = {};
    cluster.otherKeys = {
      datacenters: { dc1: {}, dc2: {} },
      quorumRisk: { acceptedBy: "the tests", on: "2026-12-26" },
    };
    assert.match(assertDone(await cluster.push(1)).stdout, /removed former member/);
    assertDone(await cluster.push(2));
    cluster.servers[0]!.powerOff();
    serving = [1, 2];
    for (const at of serving) {
      await cluster.waitForWriter(serving);
      assertDone(await decommission(at));
      cluster.servers[at]!.powerOff();
      await writes();
      assert.deepEqual((await state(3 - at)).problems, []);
      await cluster.servers[at]!.powerOn();
    }
    await cluster.waitForWriter(serving);
    cluster.otherKeys = {};
    await cluster.createServer(0);
    serving = [1, 2, 0];
    for (const at of serving) assertDone(await cluster.push(at));
  });
  assert.equal(lost, 0);
});

test("after two nodes are permanently lost, their replacements do not bootstrap, and join once the survivor is promoted", async () => {
  const synchronous = await cluster.findSynchronousStandby();
  const last = 3 - writer - synchronous;
  const promote = (...lost: number[]) =>
    cluster.servers[last]!.run(
      `/opt/ha-cluster/postgresql-promote.sh ${lost.map((at) => cluster.address(at)).join(" ")}`,
    );
  assert.match((await promote(writer, synchronous)).stderr, /may have more/);
  for (const at of [writer, synchronous]) cluster.servers[at]!.powerOff();
  const fresh = await cluster.createServer(writer);
  await fresh.output(
    "/opt/ha-cluster/postgresql-founding.sh; sed -i 's/^PG_STUCK_SECONDS=120/PG_STUCK_SECONDS=8/' /opt/ha-cluster/engine-postgresql.sh",
  );
  await cluster.createServer(synchronous);
  assert.match((await cluster.push(writer)).stderr, /no other database server has a quorum/);
  assert.equal((await fresh.run("test -e /var/lib/postgresql/ha-cluster/PG_VERSION")).code, 1);
  await fresh.output("sed -i 's/^PG_STUCK_SECONDS=8/PG_STUCK_SECONDS=120/' /opt/ha-cluster/engine-postgresql.sh");
  assert.match((await promote(writer)).stderr, /The server at \S+ is up[^]*will never start again/);
  assert.match(await cluster.recover(synchronous), /This database is now the primary and the only node/);
  assert.match(await cluster.recover(writer, synchronous), /accepts writes, so no recovery is needed/);
  assert.match(
    await cluster.servers[last]!.output("patronictl -c /etc/patroni/config.yml show-config"),
    /work_mem: 7MB/,
  );
  const readMode = () => cluster.sql(last, "SHOW synchronous_standby_names");
  assert.equal(await cluster.query("UPDATE first SET word = word"), "");
  assert.equal(await readMode(), "");

  const editEngine = (edit: string) => fresh.output(`sed -i '${edit}' /opt/ha-cluster/engine-postgresql.sh`);
  await editEngine("$ a postgresql_prepare_databases() { fail injected; }");
  assert.match((await cluster.push(writer)).stderr, /injected/);
  await until("the primary to commit alone again", readMode, (names) => names === "", { seconds: 30 });
  assert.equal(await cluster.query("UPDATE first SET word = word"), "");
  await editEngine("$ d");
  for (const at of [writer, synchronous]) assertDone(await cluster.push(at));
  assert.match(await settings(), /synchronous_mode_strict: true/);
});
