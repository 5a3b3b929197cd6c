import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { postgresql } from "../../../core/tiers/database/postgresql/postgresql.ts";
import { parseServerUpdateStatus } from "../../../commands/patch/facts.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { ALL_NODES } from "../harness/database-faults.ts";
import { collectDatabaseMetrics, fakeMemory, waitForSlowQuery } from "../harness/databaseObservations.ts";
import { assertDone } from "../harness/databases.ts";
import { PostgresCluster } from "../harness/postgresql.ts";
import { PASSWORD } from "../harness/rendered-databases.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let cluster: PostgresCluster;

before(async () => {
  site = Site.open();
  cluster = await PostgresCluster.build(site);
  await cluster.waitForWriter();
});
after(() => site.close());

const queryAll = (query: string) => Promise.all(ALL_NODES.map((index) => cluster.sql(index, query)));
const readStartTimes = () => queryAll("SELECT pg_postmaster_start_time()");
const readPendingRestarts = () =>
  Promise.all(ALL_NODES.map(async (index) => (await cluster.readStatus(index)).pendingRestart ?? ""));

/** Expects these values of the sizes and of the slow query time on all nodes. */
async function waitForSettings(expected: string): Promise<void> {
  const names = "shared_buffers,effective_cache_size,maintenance_work_mem,work_mem,log_min_duration_statement";
  const read = () => queryAll(`SELECT string_agg(current_setting(name), ' ') FROM unnest('{${names}}'::text[]) name`);
  await until(expected, read, (found) => found.every((each) => each === expected), { seconds: 20 });
}

async function rollOut(settings: object): Promise<void> {
  cluster.keys = { settings };
  for (const index of ALL_NODES) assertDone(await cluster.push(index));
}

test("a new cluster is sized at once, and has no pending restart", async () => {
  const sizes = await queryAll("SHOW shared_buffers");
  assert.equal(new Set(sizes).size, 1);
  assert.notEqual(sizes[0], "128MB");
  assert.deepEqual(await readPendingRestarts(), ["", "", ""]);
  assert.match(assertDone(await cluster.push(0)).stdout, /nothing to change/);
});

test("a cluster that was started without the defaults gets them without a restart, except shared_buffers", async () => {
  for (const server of cluster.servers) {
    await fakeMemory(server, 8);
    await server.output(
      "rm /run/postgresql-defaults.conf; sed -i /defaults.conf/d /var/lib/postgresql/ha-cluster/postgresql.base.conf",
    );
  }
  await cluster.servers[0]!.output(
    `patronictl -c /etc/patroni/config.yml restart --force --timeout 50 ${cluster.plan.database!.name}`,
  );
  await cluster.waitForWriter();
  await waitForSettings("128MB 4GB 64MB 4MB -1");
  const startTimes = await readStartTimes();

  await rollOut({});
  await waitForSettings("128MB 6GB 512MB 10MB 1s");
  assert.deepEqual(new Set(await readPendingRestarts()), new Set(["shared_buffers changes from 128 to 2048 MiB"]));
  // A later change of settings must not carry out the pending restart either.
  await rollOut({ work_mem: "9MB", log_min_duration_statement: -1 });
  await waitForSettings("128MB 6GB 512MB 9MB -1");
  await rollOut({ shared_buffers: "128MB" });
  assert.deepEqual(await readPendingRestarts(), ["", "", ""]);
  assert.deepEqual(await readStartTimes(), startTimes);
});

test("`patch` carries out the pending restart without losing a write", async (t) => {
  await rollOut({});
  for (const server of cluster.servers) {
    await fakeMemory(server, 4);
    // The test machines reach no mirror.
    await server.output("rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*");
  }
  const lost = await countLostWrites(t, "postgresql", cluster.runAsClient, async () => {
    for (const server of cluster.servers) {
      const { stdout } = assertDone(await server.patch("database", "look"));
      assert.deepEqual(parseServerUpdateStatus(stdout).daemonsNeedingRestart, ["database"]);
      assertDone(await server.patch("database", "run", "never"));
      await cluster.waitForWriter();
    }
  });
  assert.equal(lost, 0);
  await waitForSettings("1GB 3GB 256MB 5MB 1s");
  assert.deepEqual(await readPendingRestarts(), ["", "", ""]);
});

test("slow queries are shown without errors, Patroni's messages or passwords", async () => {
  const writer = await cluster.waitForWriter();
  await cluster.query("SELECT 'fast'");
  await cluster.query("SELECT 'wrong',\n1 / 0");
  await cluster.query("SELECT pg_sleep(1.1),\n'second line'");
  const log = await waitForSlowQuery(cluster.servers[writer]!, postgresql, "second line");
  assert.match(log, /app_\w+@app LOG: {2}duration: .* SELECT pg_sleep\(1.1\),\n.*\t'second line'\n/);
  assert.doesNotMatch(log, /fast|1 \/ 0|INFO/);

  await rollOut({ log_min_duration_statement: 0 });
  assertDone(await cluster.runOnDemandScript(writer, "passwords.sh", `passwords=${PASSWORD}\n`));
  await cluster.query("SELECT 'the end'");
  await waitForSlowQuery(cluster.servers[writer]!, postgresql, "the end");
  assert.equal(await cluster.servers[writer]!.output(`journalctl -a | grep ${PASSWORD} || :`), "");
});

test("the metrics show the applications' connections, a standby's lag and the size of the databases", async () => {
  const writer = await cluster.waitForWriter();
  const standby = (writer + 1) % 3;
  const read = () => collectDatabaseMetrics(cluster.servers[writer]!);
  const before = await read();
  assert.deepEqual([before["connections"], before["connection_limit"]], [0, 197]);
  assert.ok(before["lag_bytes"]! < 1e6);
  // Patroni would undo pg_wal_replay_pause().
  const replayPid = await cluster.sql(standby, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'");
  await cluster.servers[standby]!.output(`kill -STOP ${replayPid}`);
  await cluster.query("CREATE TABLE large AS SELECT repeat('x', 1000) FROM generate_series(1, 20000)");
  const session = cluster.runAsClient(
    "PGPASSWORD=$DATABASE_PASSWORD psql -h $DATABASE_HOST -U $DATABASE_USER app -c 'SELECT pg_sleep(300)' || :",
  );
  const during = await until(
    "a connection and lag",
    read,
    (now) => now["connections"] === 1 && now["lag_bytes"]! > 20e6,
    { seconds: 90 },
  );
  await cluster.sql(writer, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'app'");
  await session;
  assert.ok(during["size_bytes"]! > before["size_bytes"]! + 20e6);
});
