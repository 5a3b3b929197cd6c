import assert from "node:assert/strict";
import { after, before, describe, test, type TestContext } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { replaceOrThrow } from "../harness/bundles.ts";
import { assertDone } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { TestDatabaseCluster } from "../harness/rendered-databases.ts";
import { Site } from "../harness/site.ts";
import { bootClient, SqlSession } from "../harness/sql-sessions.ts";

const ENGINES = {
  galera: { operator: "mariadb -N app", sleep: "SLEEP", process: "mariadbd" },
  postgresql: {
    operator: "cd / && runuser -u postgres -- psql -XqtA -v ON_ERROR_STOP=1 app",
    sleep: "pg_sleep",
    process: "postgres",
  },
};

for (const [engine, { operator, sleep, process }] of Object.entries(ENGINES))
  describe(`${engine}: locks of dead connections`, () => {
    let site: Site;
    let cluster: TestDatabaseCluster;
    let writer: number;
    let doomed: Machine, survivor: Machine;

    before(async () => {
      site = Site.open();
      cluster = await new TestDatabaseCluster(site, engine).bootstrap();
      [doomed, survivor] = await Promise.all([bootClient(site, cluster, 0), bootClient(site, cluster, 1)]);
      writer = await cluster.waitForWriter();
      const session = await SqlSession.open(survivor, cluster);
      const table = "CREATE TABLE jobs (id INT PRIMARY KEY); INSERT INTO jobs VALUES (1), (2), (3), (4)";
      assert.equal(await session.query(table), "");
    });
    after(() => site.close());

    async function lockRow(machine: Machine, id: number): Promise<SqlSession> {
      const session = await SqlSession.open(machine, cluster);
      assert.equal(await session.query(`BEGIN; SELECT id FROM jobs WHERE id = ${id} FOR UPDATE`), `${id}`);
      return session;
    }

    async function isLocked(id: number): Promise<boolean> {
      const statement = `SELECT id FROM jobs WHERE id = ${id} FOR UPDATE NOWAIT;`;
      const { code, text } = await cluster.servers[writer]!.run(operator, statement);
      if (code !== 0) assert.match(text, /Lock wait timeout|could not obtain lock/);
      return code !== 0;
    }

    async function assertReleased(t: TestContext, id: number): Promise<void> {
      const start = Date.now();
      assert.ok(await isLocked(id), "the power cut must not close the connection");
      const options = { seconds: 60, intervalMs: 1000 };
      await until(
        `row ${id} to be unlocked`,
        () => isLocked(id),
        (locked) => !locked,
        options,
      );
      t.diagnostic(`row ${id} was unlocked after ${Math.round((Date.now() - start) / 1000)} s`);
    }

    test("the kernel settings are applied without restarting the database", async () => {
      const server = cluster.servers[writer]!;
      const pid = await server.output(`pgrep -ox ${process}`);
      assertDone(
        await cluster.push(writer, (text) => replaceOrThrow(text, "keepalive_time = 15", "keepalive_time = 7200")),
      );
      assertDone(await cluster.push(writer));
      assert.equal(await server.output("sysctl -n net.ipv4.tcp_keepalive_time"), "15");
      assert.equal(await server.output(`pgrep -ox ${process}`), pid);
    });

    // The load balancer detects this fault, whatever the engine.
    if (engine === "galera")
      test("a dead application server's lock is released within 60 s, and a healthy idle connection keeps its lock", async (t) => {
        const idle = await lockRow(survivor, 1);
        await lockRow(doomed, 2);
        // Wait for the client's delayed ACK, because no keepalive probe is sent while data is unacknowledged.
        const readSockets = () => cluster.balancer.output(`ss -Htni dst ${cluster.plan.appServers[0]!.internal}`);
        await until("the result to be acknowledged", readSockets, (sockets) => !sockets.includes("unacked:"));
        doomed.powerOff();
        await assertReleased(t, 2);
        assert.ok(await isLocked(1));
        assert.equal(await idle.query("SELECT 42"), "42");
      });

    test("locks behind a dead load balancer are released within 60 s, also with an unacknowledged result", async (t) => {
      await lockRow(survivor, 3);
      const busy = await lockRow(survivor, 4);
      await busy.send(`SELECT ${sleep}(3)`);
      cluster.balancer.powerOff();
      await Promise.all([assertReleased(t, 3), assertReleased(t, 4)]);
    });
  });
