import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { ALL_NODES, databaseFaults, otherNodes } from "../harness/database-faults.ts";
import { mainPid } from "../harness/databases.ts";
import { assertNewClientsWait, assertNoServerMarkedDown } from "../harness/internalBalancer.ts";
import { TestDatabaseCluster } from "../harness/rendered-databases.ts";
import { Site } from "../harness/site.ts";
import { sqlCommand } from "../harness/sql-sessions.ts";

const READ_PORT = 3316;

let site: Site;
let cluster: TestDatabaseCluster;

const { on, powerOff, powerOn, losesNothing } = databaseFaults(() => cluster, "mariadb");
const sql = (at: number, statements: string): Promise<string> => on(at, `mariadb -N app -e "${statements}"`);
const sqlAsClient = (statements: string): Promise<string> =>
  cluster.runAsClient(`${sqlCommand(cluster)} -e "${statements}"`);
const readProblems = (at: number): Promise<string> =>
  on(
    at,
    'print_metric() { :; }; print_problem() { echo "$3"; }; . /opt/ha-cluster/metrics-galera.sh; print_galera_health_metrics',
  );

before(async () => {
  site = Site.open({ hasOwnDisks: true });
  cluster = await new TestDatabaseCluster(site, "galera", { readPort: READ_PORT }).bootstrap();
  await cluster.waitForWriter();
  await sqlAsClient(`CREATE TABLE visits (id INT AUTO_INCREMENT PRIMARY KEY);
    CREATE TABLE orders (id INT PRIMARY KEY, note CHAR(32), total INT)`);
});
after(() => site.close());

/** Holds a table lock on one node, as mariadb-dump does by default. Returns the function that releases it. */
async function lockVisits(at: number): Promise<() => Promise<unknown>> {
  await sql(at, "SET wsrep_sync_wait = 1; SELECT 1");
  const holding = sql(at, "LOCK TABLES visits READ; DO SLEEP(100)").catch(String);
  const findHolder = () => sql(at, "SELECT id FROM information_schema.processlist WHERE info LIKE 'DO SLEEP(100)'");
  const id = await until("the table to be locked", findHolder, Boolean);
  return () => Promise.all([sql(at, `KILL ${id}`), holding]);
}

test("a standby that is stuck behind a table lock lets writes go on, serves no reads, is reported, and rejoins", async (t) => {
  const writer = await cluster.waitForWriter();
  const standby = otherNodes(writer)[0]!;
  assert.equal(await readProblems(standby), "");
  const lost = await countLostWrites(t, "galera", cluster.runAsClient, async (writes) => {
    const unlock = await lockVisits(standby);
    await sqlAsClient("INSERT INTO visits () VALUES ()");
    await writes();
    const readVisits = `${sqlCommand(cluster)} -P ${READ_PORT} -e 'SELECT COUNT(*) FROM visits'`;
    const readAll = () => cluster.runAsClient(`for _ in 1 2 3 4 5 6; do ${readVisits}; done | sort -u`);
    await until("all reads to be current", readAll, (counts) => counts === "1");
    await on(standby, "systemctl restart galera-monitor");
    await unlock();
    assert.equal(await cluster.waitForWriter(), writer);
  });
  assert.equal(lost, 0);
  assert.notEqual(await readProblems(standby), "");
  assert.match(await sql(standby, "SELECT @@wsrep_provider_options"), /gcs.fc_limit = 16;/);
  assert.equal(await sql(standby, "SELECT @@wsrep_slave_threads, @@wsrep_desync"), "1\t0");
});

test("a new writer takes clients only when it has applied the writes of the old one", async () => {
  const writer = await cluster.waitForWriter();
  const unlock = await lockVisits(otherNodes(writer).at(-1)!);
  const count = await sqlAsClient("INSERT INTO visits () VALUES (); SELECT COUNT(*) FROM visits");
  await on(writer, "mkdir -p /run/ha-cluster && touch /run/ha-cluster/leaving");
  try {
    assert.equal(await sqlAsClient("SELECT COUNT(*) FROM visits"), count);
  } finally {
    await Promise.all([unlock(), on(writer, "rm /run/ha-cluster/leaving")]);
  }
});

test("new clients of both ports wait while the writer loses its power", async () => {
  const writer = await cluster.waitForWriter();
  powerOff(writer);
  const select = `${sqlCommand(cluster)} -e 'SELECT 1'`;
  await Promise.all(
    [select, `${select} -P ${READ_PORT}`].map((each) => assertNewClientsWait(cluster.runAsClient, each, "1")),
  ).finally(() => powerOn(writer));
});

test("after an outage that is longer than clients may wait, a new writer takes clients", async () => {
  const standby = otherNodes(await cluster.waitForWriter())[0]!;
  const setLeaving = (command: string, nodes: number[]) =>
    Promise.all(nodes.map((at) => on(at, `mkdir -p /run/ha-cluster && ${command} /run/ha-cluster/leaving`)));
  const select = `${sqlCommand(cluster)} -e 'SELECT 1'`;
  await setLeaving("touch", ALL_NODES);
  try {
    await cluster.runAsClient(`for _ in $(seq 9); do ${select} & done; wait`);
    await assert.rejects(cluster.runAsClient(select));
    await setLeaving("rm", [standby]);
    await until("a client to be served", () => cluster.runAsClient(`${select} || :`), Boolean, {
      seconds: 60,
      intervalMs: 500,
    });
  } finally {
    await setLeaving("rm -f", ALL_NODES);
  }
});

test("large transactions and an ALTER TABLE take no node out of rotation", async (t) => {
  await cluster.waitForWriter();
  await assertNoServerMarkedDown(cluster.balancer, () =>
    countLostWrites(t, "galera", cluster.runAsClient, async () => {
      await sqlAsClient(`INSERT INTO orders SELECT seq, MD5(seq), seq FROM seq_1_to_400000;
        ALTER TABLE orders ADD INDEX by_total (total, note)`);
    }),
  );
});

test("the schema changes of docs/databases.md let writes to other tables go on", async () => {
  const writer = await cluster.waitForWriter();
  await sqlAsClient("ALTER TABLE orders ADD COLUMN paid BOOL, ALGORITHM = INSTANT");
  await assert.rejects(sqlAsClient("ALTER TABLE orders MODIFY total BIGINT, ALGORITHM = INSTANT"));
  const addIndex = "ALTER TABLE orders ADD INDEX IF NOT EXISTS by_note (note)";
  for (const at of [...otherNodes(writer), writer]) {
    await cluster.waitForWriter();
    const altering = sql(at, `SET wsrep_OSU_method = RSU; ${addIndex}`);
    const isAltering = async () =>
      Boolean(await sql(at, "SELECT 1 FROM information_schema.processlist WHERE info LIKE 'ALTER%'"));
    await until("the ALTER TABLE to start", isAltering, Boolean);
    const write = () => sqlAsClient("INSERT INTO visits () VALUES ();".repeat(50));
    // A change of writer closes the connections to the old one.
    await (at === writer ? write().catch(write) : write());
    assert.ok(await isAltering());
    await altering;
  }
  await cluster.waitForWriter();
  await sqlAsClient(addIndex);
  for (const at of ALL_NODES) assert.match(await sql(at, "SHOW CREATE TABLE orders"), /`paid`.*`by_note`/);
});

test("no node is stopped when all disks hang", async (t) => {
  await cluster.waitForWriter();
  const readPids = () => Promise.all(cluster.servers.map(mainPid));
  const pids = await readPids();
  const lost = await countLostWrites(t, "galera", cluster.runAsClient, async () => {
    for (const each of cluster.servers) each.hangDisk();
    // Twice as long as a node waits for its disk.
    await cluster.runAsClient("sleep 20");
    for (const each of cluster.servers) each.resumeDisk();
  });
  assert.equal(lost, 0);
  assert.deepEqual(await readPids(), pids);
});

const hungDisk = {
  inject: async (at: number) => {
    cluster.servers[at]!.hangDisk();
    const readSize = () => sql(otherNodes(at)[0]!, "SHOW STATUS LIKE 'wsrep_cluster_size'").catch(String);
    await until("the node to leave the cluster", readSize, (size) => size.endsWith("\t2"), { seconds: 60 });
  },
  heal: (at: number) => Promise.try(() => cluster.servers[at]!.resumeDisk()),
};

losesNothing({
  "the writer's disk hangs": hungDisk,
  "a standby's disk hangs": { ...hungDisk, selectTarget: async () => otherNodes(await cluster.waitForWriter())[0]! },
});
