import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, before, test, type TestContext } from "node:test";
import { parseServerUpdateStatus } from "../../../commands/patch/facts.ts";
import { patchInRounds, type RestartActions } from "../../../commands/patch/restartRounds.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import type { RawStack } from "../../support/specs.ts";
import { ALL_NODES } from "../harness/database-faults.ts";
import { countInTraffic } from "../harness/databaseObservations.ts";
import { assertDone } from "../harness/databases.ts";
import { listAccessByAddress } from "../harness/impersonation.ts";
import { Site } from "../harness/site.ts";
import { ReleasedDatabaseCluster } from "./ReleasedDatabaseCluster.ts";

const ENGINES = {
  galera: {
    pids: "systemctl show -p MainPID mariadb",
    write: (word: string) => `mariadb app -e "CREATE TABLE \\\`${word}\\\` (id INT PRIMARY KEY)"`,
  },
  postgresql: {
    pids: "systemctl show -p MainPID patroni etcd; head -n 1 /var/lib/postgresql/ha-cluster/postmaster.pid",
    write: (word: string) => `cd / && runuser -u postgres -- psql -c 'CREATE TABLE "${word}" ()'`,
  },
};

/** Declares the tests that take a cluster of 0.3.0 to mutual TLS. Each one continues where the last has stopped. */
export function testMoveToTls(
  engine: keyof typeof ENGINES,
  image: "debian-12" | "debian-13",
  otherKeys: RawStack = {},
): void {
  let site: Site;
  let cluster: ReleasedDatabaseCluster;

  before(async () => {
    site = Site.open({ image });
    cluster = await new ReleasedDatabaseCluster(site, engine, {}, otherKeys).bootstrap();
    await cluster.waitForWriter();
  });
  after(() => site.close());

  const listDatabases = () => ALL_NODES.filter((at) => cluster.role(at) === "database");
  const runPatchScript = (at: number, ...args: string[]) => cluster.servers[at]!.patch(cluster.role(at), ...args);
  const listRestarts = () =>
    Promise.all(ALL_NODES.map(async (at) => assertDone(await runPatchScript(at, "restarts")).stdout));

  async function assertKeepsWrites(t: TestContext, happens: () => Promise<unknown>): Promise<void> {
    assert.equal(await countLostWrites(t, engine, cluster.runAsClient, happens), 0);
  }

  async function isReplicationReadable(): Promise<boolean> {
    const [word, writer] = [randomUUID(), await cluster.waitForWriter()];
    const write = () => cluster.servers[writer]!.output(ENGINES[engine].write(word));
    return (await countInTraffic(cluster, writer, word, write)) > 0;
  }

  /** Replaces a standby. @returns what its address gave access to in the meantime, on PostgreSQL */
  async function replaceStandby(): Promise<string[]> {
    const writer = await cluster.waitForWriter();
    const standby = listDatabases().find((at) => at !== writer)!;
    assertDone(await cluster.servers[standby]!.run("/opt/ha-cluster/farewell.sh database"));
    cluster.servers[standby]!.powerOff();
    const access = engine === "postgresql" ? await listAccessByAddress(cluster, standby, writer) : [];
    await cluster.createServer(standby);
    assertDone(await cluster.push(standby));
    await cluster.waitForWriter();
    return access;
  }

  /** Runs the rounds of `ha-cluster patch`, and interrupts them after `limit` restarts. */
  async function patch(t: TestContext, limit = Infinity) {
    const interruption = new AbortController();
    const look = async ({ id }: { id: string }) =>
      parseServerUpdateStatus(assertDone(await runPatchScript(Number(id), "look", "cached")).stdout);
    const actions: RestartActions = {
      log: (text) => t.diagnostic(text),
      queryUpdateStatus: look,
      queryClusterHealth: () => cluster.waitForWriter().then(() => ({ problems: [] })),
      run: ({ id }) => {
        if (--limit === 0) interruption.abort();
        return runPatchScript(Number(id), "run", "never");
      },
      readBootIdAndExitCode: () => assert.fail("no server reboots"),
      findHealthProblem: async ({ id }) => (await runPatchScript(Number(id), "serves")).text || undefined,
    };
    const planned = ALL_NODES.map(async (at) => {
      await cluster.servers[at]!.output("rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*");
      const server = { id: `${at}`, name: `server ${at}`, role: cluster.role(at) };
      return { ...server, facts: await look(server) };
    });
    return patchInRounds(await Promise.all(planned), "never", actions, interruption.signal);
  }

  test("the upgrade restarts no database, and leaves required restarts on every server", async (t) => {
    const readPids = () => Promise.all(listDatabases().map((at) => cluster.servers[at]!.output(ENGINES[engine].pids)));
    const pids = await readPids();
    await assertKeepsWrites(t, async () => {
      for (const at of ALL_NODES) await cluster.upgrade(at);
    });
    for (const at of ALL_NODES) assert.match(assertDone(await cluster.push(at)).stdout, /nothing to change/);
    assert.deepEqual(await readPids(), pids);
    for (const restarts of await listRestarts()) assert.match(restarts, /TLS/);
    assert.deepEqual((await cluster.readStatus(0)).drift, []);
    // PostgreSQL turns on TLS with a reload.
    assert.equal(await isReplicationReadable(), engine === "galera");
  });

  test("before `patch`, servers can be replaced and rebooted", async (t) => {
    await assertKeepsWrites(t, async () => {
      const access = await replaceStandby();
      if (engine === "postgresql")
        assert.deepEqual(access, ["health check", "superuser", "replication", "etcd client", "etcd peer"]);
      cluster.servers[2]!.powerOff();
      await cluster.servers[2]!.powerOn();
      await cluster.waitForWriter();
    });
  });

  test("after a `patch` that was interrupted in its second round, a server can be replaced", async (t) => {
    await assertKeepsWrites(t, async () => {
      assert.match((await patch(t, listDatabases().length + 1)).stopped!.why, /interrupted/);
      await replaceStandby();
    });
  });

  test("the next `patch` finishes the move, after which an address is no credential", async (t) => {
    await assertKeepsWrites(t, async () => assert.equal((await patch(t)).stopped, undefined));
    assert.deepEqual(await listRestarts(), ["", "", ""]);
    for (const at of listDatabases()) assert.deepEqual((await cluster.readStatus(at)).drift, []);
    assert.equal(await isReplicationReadable(), false);
    const access = await replaceStandby();
    if (engine === "postgresql") assert.deepEqual(access, ["health check"]);
    assert.deepEqual(await listRestarts(), ["", "", ""]);
  });
}
