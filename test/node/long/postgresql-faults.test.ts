import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/poll";
import { survivesUpdates } from "../harness/updates";
import { assertFlushed, COMMITS, ontoSmallDisk } from "../harness/disks";
import { lostWrites } from "../../monitors/writes";
import { ALL, faultsOf, others } from "../harness/database-faults";
import { assertDone } from "../harness/databases";
import { Postgres } from "../harness/postgresql";
import { Site } from "../harness/site";

let site: Site;
let cluster: Postgres;

before(async () => {
  site = Site.open();
  cluster = await Postgres.build(site);
});
after(() => site.close());

const DATA = "/var/lib/postgresql/ha-cluster";
const WAL = `${DATA}/pg_wal`;

const { on, powerOff, powerOn, cut, uncut, peersOf, common, losesNothing } = faultsOf(() => cluster, "patroni etcd");

losesNothing({
  ...common,
  "all servers lose power, and the writer stays down": {
    begin: (at) => {
      powerOff(at, ...others(at));
      return powerOn(...others(at));
    },
    heal: powerOn,
  },
  "the writer's PostgreSQL is killed": { begin: (at) => on(at, `kill -KILL $(head -n 1 ${DATA}/postmaster.pid)`) },
  "the writer's Patroni is killed": { begin: (at) => on(at, "systemctl kill --kill-whom=main -s KILL patroni") },
  "the synchronous standby loses its power": { whom: () => cluster.synchronous(), begin: powerOff, heal: powerOn },
  "the other standby loses its power": {
    whom: async () => 3 - (await cluster.writer()) - (await cluster.synchronous()),
    begin: powerOff,
    heal: powerOn,
  },
});

test("a standby that stops replaying WAL is reported as lagging", async () => {
  const writer = await cluster.writer();
  const standby = others(writer)[0]!;
  // Freeze the process, because Patroni would undo pg_wal_replay_pause().
  const replays = await cluster.sql(standby, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'");
  await on(standby, `kill -STOP ${replays}`);
  await cluster.sql(writer, "CREATE TABLE behind ()");
  const lacks = async () => JSON.stringify((await cluster.state(standby)).lacks);
  await until("the replication lag to be reported", lacks, (said) => said.includes("is behind"), {
    seconds: 90,
    every: 2000,
  }).finally(() => on(standby, `kill -CONT ${replays}`));
  await cluster.writer();
});

survivesUpdates(() => cluster, {
  kind: "postgresql",
  role: "database",
  packages: ["postgresql-15", "patroni", "etcd-server"],
  starts: { etcd: 1, patroni: 1, postgresql: 0 },
});

test("setup: move the WAL of every server to a small disk", async () => {
  for (const at of ALL) {
    await on(at, ontoSmallDisk("database", WAL));
    assertDone(await cluster.push(at));
  }
});

losesNothing({
  "the writer's disk fills": {
    begin: async (at) => {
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

test("the writer and its synchronous standby flush each commit to disk", async (t) => {
  const machines = [await cluster.writer(), await cluster.synchronous()].map((at) => cluster.servers[at]!);
  await cluster.ask("CREATE TABLE flushed (i int)");
  const commit = (setting: string): Promise<string> =>
    cluster.client(`{ printf '%s\\n' 'SET synchronous_commit = ${setting};' '\\timing'; yes 'INSERT INTO flushed VALUES (1);' | head -n ${COMMITS}; } |
PGPASSWORD=$DATABASE_PASSWORD psql -Xqw -h $DATABASE_HOST -U $DATABASE_USER app | sort -nk 2 | sed -n '${COMMITS / 2}s/Time: //p'`);
  await assertFlushed(t, { machines, user: "postgres", log: "pg_wal" }, (careless) =>
    commit(careless ? "off" : "DEFAULT"),
  );
  t.diagnostic(
    `median commit time: ${await commit("DEFAULT")}; without waiting for the standby ${await commit("local")}`,
  );
});

test("without synchronous mode, a partitioned writer loses writes, and the write monitor detects them", async (t) => {
  const writer = await cluster.writer();
  await on(writer, "patronictl -c /etc/patroni/config.yml edit-config --force --quiet --set synchronous_mode=false");
  await until(
    "synchronous mode to be off",
    () => cluster.sql(writer, "SHOW synchronous_standby_names"),
    (said) => said === "",
  );
  const lost = await lostWrites(t, "postgresql", cluster.client, async () => {
    await cut(writer, ...peersOf(writer));
    await until(
      "a new writer",
      () => cluster.writer([]),
      (at) => at !== writer,
      { seconds: 60 },
    );
  });
  assert.ok(lost > 0);
  const since = await on(writer, "date +%s");
  await uncut(writer);
  assert.match(assertDone(await cluster.push(writer)).stdout, /patroni: set synchronous_mode=true/);
  await cluster.writer();
  // Check the log: if pg_rewind failed, the node would take a full copy and become healthy anyway.
  assert.match(await on(writer, `journalctl -q -o cat -u patroni --since @${since}`), /pg_rewind exit code=0/);
});
