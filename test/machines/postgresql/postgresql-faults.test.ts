import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { testRollingUpdates } from "../harness/updates.ts";
import { assertFlushed, COMMITS, moveToSmallDiskScript } from "../harness/disks.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { ALL_NODES, databaseFaults, otherNodes } from "../harness/database-faults.ts";
import { assertDone } from "../harness/databases.ts";
import { PostgresCluster } from "../harness/postgresql.ts";
import { POSTGRESQL_VERSION } from "../harness/image.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let cluster: PostgresCluster;

before(async () => {
  site = Site.open();
  cluster = await PostgresCluster.build(site, { leaderTtl: 8 });
});
after(() => site.close());

const DATA = "/var/lib/postgresql/ha-cluster";
const WAL = `${DATA}/pg_wal`;

const { on, powerOff, powerOn, cut, uncut, peersOf, common, losesNothing } = databaseFaults(
  () => cluster,
  "patroni etcd",
);

losesNothing({
  ...common,
  "all servers lose power, and the writer stays down": {
    inject: (at) => {
      powerOff(at, ...otherNodes(at));
      return powerOn(...otherNodes(at));
    },
    heal: powerOn,
  },
  "the writer's PostgreSQL is killed": { inject: (at) => on(at, `kill -KILL $(head -n 1 ${DATA}/postmaster.pid)`) },
  "the writer's Patroni is killed": { inject: (at) => on(at, "systemctl kill --kill-whom=main -s KILL patroni") },
  "the synchronous standby loses its power": {
    selectTarget: () => cluster.findSynchronousStandby(),
    inject: powerOff,
    heal: powerOn,
  },
  "the other standby loses its power": {
    selectTarget: async () => 3 - (await cluster.waitForWriter()) - (await cluster.findSynchronousStandby()),
    inject: powerOff,
    heal: powerOn,
  },
});

test("a standby that stops replaying WAL is reported as lagging", async () => {
  const writer = await cluster.waitForWriter();
  const standby = otherNodes(writer)[0]!;
  // Freeze the process, because Patroni would undo pg_wal_replay_pause().
  const replays = await cluster.sql(standby, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'");
  await on(standby, `kill -STOP ${replays}`);
  await cluster.sql(writer, "CREATE TABLE behind ()");
  const lacks = async () => JSON.stringify((await cluster.readStatus(standby)).problems);
  await until("the replication lag to be reported", lacks, (said) => said.includes("is behind"), {
    seconds: 90,
    intervalMs: 2000,
  }).finally(() => on(standby, `kill -CONT ${replays}`));
  await cluster.waitForWriter();
});

testRollingUpdates(() => cluster, {
  kind: "postgresql",
  role: "database",
  packages: [`postgresql-${POSTGRESQL_VERSION}`, "patroni", "etcd-server"],
  starts: { etcd: 1, patroni: 1, postgresql: 0 },
});

test("setup: move the WAL of every server to a small disk", async () => {
  for (const at of ALL_NODES) {
    await on(at, moveToSmallDiskScript("database", WAL));
    assertDone(await cluster.push(at));
  }
});

losesNothing({
  "the writer's disk fills": {
    inject: async (at) => {
      const since = await on(at, `date +%s; cat /dev/zero >${WAL}/filler || :`);
      const full = async (): Promise<string> => {
        await cluster.sql(at, "SELECT pg_switch_wal()").catch(String);
        return on(at, `journalctl -q -o cat -u patroni --since @${since} | grep 'PANIC.*No space left' || :`);
      };
      await until("PostgreSQL to run out of disk space", full, Boolean, { seconds: 90 });
    },
    heal: (at) => on(at, `rm ${WAL}/filler`),
  },
});

test("the writer and a standby flush each commit to disk", async (t) => {
  const writer = await cluster.waitForWriter();
  const [machines, standbys] = [[cluster.servers[writer]!], cluster.servers.toSpliced(writer, 1)];
  await cluster.query("CREATE TABLE flushed (i int)");
  const commit = (setting: string): Promise<string> =>
    cluster.runAsClient(`{ printf '%s\\n' 'SET synchronous_commit = ${setting};' '\\timing'; yes 'INSERT INTO flushed VALUES (1);' | head -n ${COMMITS}; } |
PGPASSWORD=$DATABASE_PASSWORD psql -Xqw -h $DATABASE_HOST -U $DATABASE_USER app | sort -nk 2 | sed -n '${COMMITS / 2}s/Time: //p'`);
  await assertFlushed(t, { machines, standbys, user: "postgres", log: "pg_wal" }, (careless) =>
    commit(careless ? "off" : "DEFAULT"),
  );
  t.diagnostic(
    `median commit time: ${await commit("DEFAULT")}; without waiting for the standby ${await commit("local")}`,
  );
});

test("without synchronous mode, a partitioned writer loses writes, and the write monitor detects them", async (t) => {
  const writer = await cluster.waitForWriter();
  await on(writer, "patronictl -c /etc/patroni/config.yml edit-config --force --quiet --set synchronous_mode=false");
  await until(
    "synchronous mode to be off",
    () => cluster.sql(writer, "SHOW synchronous_standby_names"),
    (said) => said === "",
  );
  const lost = await countLostWrites(t, "postgresql", cluster.runAsClient, async () => {
    await cut(writer, ...peersOf(writer));
    await until(
      "a new writer",
      () => cluster.waitForWriter([]),
      (at) => at !== writer,
      { seconds: 60 },
    );
  });
  assert.ok(lost > 0);
  const since = await on(writer, "date +%s");
  await uncut(writer);
  assert.match(assertDone(await cluster.push(writer)).stdout, /patroni: set synchronous_mode=/);
  await cluster.waitForWriter();
  // Check the log: if pg_rewind failed, the node would take a full copy and become healthy anyway.
  assert.match(await on(writer, `journalctl -q -o cat -u patroni --since @${since}`), /pg_rewind exit code=0/);
});
