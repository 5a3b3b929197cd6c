import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { countLostWrites, MAX_WRITES_IN_FLIGHT } from "../../support/monitors/writes.ts";
import { databaseFaults } from "../harness/database-faults.ts";
import { assertDone } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { PostgresCluster } from "../harness/postgresql.ts";
import { RedisCluster } from "../harness/redis.ts";
import { Site } from "../harness/site.ts";

/* Each cluster starts with the short timers of release 1ccc81ab, and then moves to the defaults, as in an upgrade. */

let site: Site;

const runOnAll = (servers: Machine[], script: string) => Promise.all(servers.map((each) => each.output(script)));

async function pushDefaultsWithoutRestart(cluster: PostgresCluster | RedisCluster, units: string): Promise<void> {
  const readPids = () => runOnAll(cluster.servers, `systemctl show -p MainPID ${units}`);
  const pids = await readPids();
  cluster.keys = {};
  for (const index of [0, 1, 2]) assertDone(await cluster.push(index));
  assert.match(assertDone(await cluster.push(0)).stdout, /nothing to change/);
  assert.deepEqual(await readPids(), pids);
}

describe("PostgreSQL", () => {
  let cluster: PostgresCluster;
  before(async () => {
    site = Site.open();
    cluster = await PostgresCluster.build(site, { leaderTtl: 8 });
    await cluster.waitForWriter();
    assert.equal(await cluster.query("CREATE TABLE writes (i int)"), "");
  });
  after(() => site.close());

  /** Writes in one session until 10 s after the pause. Returns the client's errors. */
  async function writeWhileEtcdIsPaused(seconds: number): Promise<string> {
    await cluster.waitForWriter();
    const [errors] = await Promise.all([
      cluster.runAsClient(`for i in $(seq ${(seconds + 10) * 5}); do echo "INSERT INTO writes VALUES ($i);"; sleep 0.2; done |
PGPASSWORD=$DATABASE_PASSWORD PGOPTIONS='-c statement_timeout=5s' psql -Xqw -h $DATABASE_HOST -U $DATABASE_USER app 2>&1 || echo failed`),
      runOnAll(cluster.servers, `systemctl kill -s STOP etcd; sleep ${seconds}; systemctl kill -s CONT etcd`),
    ]);
    return errors;
  }

  test("with a leaderTtl of 8, pausing etcd for 10 s fails writes", async () => {
    assert.notEqual(await writeWhileEtcdIsPaused(10), "");
    await cluster.waitForWriter();
  });

  test("moving to the default timers restarts nothing", () => pushDefaultsWithoutRestart(cluster, "patroni etcd"));

  test("pausing etcd for 30 s fails no write", async () => {
    assert.equal(await writeWhileEtcdIsPaused(30), "");
  });

  const { common, lostBy } = databaseFaults(() => cluster, "patroni etcd");
  test("no write is lost when the writer is partitioned from its peers only", async (t) =>
    assert.equal(await lostBy(t, common["the writer is partitioned from its peers only"]!), 0));
});

describe("Redis", () => {
  let redis: RedisCluster;
  before(async () => {
    site = Site.open();
    // The load balancer keeps the default timers throughout.
    redis = await RedisCluster.build(site);
    redis.keys = { downAfter: 1000 };
    for (const index of [0, 1, 2]) assertDone(await redis.push(index));
  });
  after(() => site.close());

  /**
   * Blocks the primary for 3 s while a command waits. A Lua loop can't time itself, because newer versions of Redis
   * freeze TIME during a script. Every election raises the Sentinels' epoch.
   */
  async function runSlowCommand(): Promise<{ reply: string; hadElection: boolean }> {
    const readEpochs = async () =>
      (await runOnAll(redis.servers, "grep current-epoch /var/lib/redis/sentinel.conf")).join();
    const writer = redis.servers[await redis.waitForWriter()]!;
    const epochs = await readEpochs();
    await writer.output("systemctl kill -s STOP redis-server");
    const [reply] = await Promise.all([
      redis.runCommand("ECHO done"),
      writer.output("sleep 3; systemctl kill -s CONT redis-server"),
    ]);
    await sleep(3000);
    await redis.waitForWriter();
    return { reply, hadElection: (await readEpochs()) !== epochs };
  }

  test("with a downAfter of 1000, a 3 s command starts a failover", async () => {
    assert.ok((await runSlowCommand()).hadElection);
  });

  test("moving to the default timers restarts nothing", () =>
    pushDefaultsWithoutRestart(redis, "redis-server redis-sentinel"));

  test("a 3 s command succeeds, and causes no failover", async () => {
    assert.deepEqual(await runSlowCommand(), { reply: "done", hadElection: false });
  });

  test("writes resume when the writer loses its power", async (t) => {
    const writer = redis.servers[await redis.waitForWriter()]!;
    const lost = await countLostWrites(t, "redis", redis.runAsClient, (waitForWrites) => {
      writer.powerOff();
      return waitForWrites();
    });
    assert.ok(lost <= MAX_WRITES_IN_FLIGHT);
  });
});
