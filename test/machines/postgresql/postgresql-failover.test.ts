import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../clients/process/poll.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { ALL_NODES, databaseFaults, otherNodes } from "../harness/database-faults.ts";
import { assertNewClientsWait } from "../harness/internalBalancer.ts";
import { PostgresCluster } from "../harness/postgresql.ts";
import { Site } from "../harness/site.ts";
import { SqlSession } from "../harness/sql-sessions.ts";

let site: Site;
let cluster: PostgresCluster;

const { on, powerOff, powerOn, losesNothing } = databaseFaults(() => cluster, "patroni etcd");
const hangDisk = (at: number) => cluster.servers[at]!.hangDisk();
function resumeDisk(at: number): Promise<void> {
  cluster.servers[at]!.resumeDisk();
  return Promise.resolve();
}
const readTimeline = async (): Promise<string> =>
  cluster.sql(await cluster.waitForWriter(), "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)");

before(async () => {
  site = Site.open({ hasOwnDisks: true });
  cluster = await PostgresCluster.build(site);
});
after(() => site.close());

test("a primary that loses its power is replaced before its leader key expires, and new clients wait for that", async (t) => {
  const primary = await cluster.waitForWriter();
  const lost = await countLostWrites(t, "postgresql", cluster.runAsClient, async (writes) => {
    powerOff(primary);
    const write = "psql -XqtAw -h $DATABASE_HOST -U $DATABASE_USER app -c 'CREATE TEMPORARY TABLE t (); SELECT 1'";
    await assertNewClientsWait(cluster.runAsClient, `PGPASSWORD=$DATABASE_PASSWORD ${write}`, "1");
    await writes();
  });
  assert.equal(lost, 0);
  const logs = await Promise.all(otherNodes(primary).map((at) => on(at, "journalctl -q -p 4 -u ha-cluster-failover")));
  assert.notEqual(logs.join(""), "");
  await powerOn(primary);
});

test("commits continue while either standby is frozen, without Patroni's help", async () => {
  const primary = await cluster.waitForWriter();
  for (const standby of otherNodes(primary)) {
    await cluster.waitForWriter();
    await cluster.signal(primary, "patroni", "STOP");
    await cluster.signal(standby, "postgres", "STOP");
    const write = "cd / && timeout 8 runuser -u postgres -- psql -Xqc 'CREATE TABLE t (); DROP TABLE t'; echo $?";
    const exitCode = await on(primary, write);
    await cluster.signal(standby, "postgres", "CONT");
    await cluster.signal(primary, "patroni", "CONT");
    assert.equal(exitCode, "0");
  }
});

test("a primary whose Patroni is slow keeps its role and its sessions", async () => {
  const [primary, timeline] = [await cluster.waitForWriter(), await readTimeline()];
  const session = await SqlSession.open(cluster.balancer, cluster);
  assert.equal(await session.query("SELECT 1"), "1");
  await cluster.signal(primary, "patroni", "STOP");
  await sleep(9000);
  await cluster.signal(primary, "patroni", "CONT");
  assert.equal(await session.query("SELECT 2"), "2");
  assert.equal(await readTimeline(), timeline);
});

losesNothing({
  "the standbys cannot replicate from the primary, but etcd reaches all": {
    inject: (at) => {
      const standbys = otherNodes(at).map((each) => cluster.address(each));
      const rule = `ip saddr { ${standbys.join()} } tcp dport 5432 drop`;
      return on(at, `nft 'table inet fault { chain input { type filter hook input priority -1; ${rule}; }; }'`);
    },
    heal: (at) => on(at, "nft delete table inet fault"),
  },
});

test("a primary that restarts without a standby acknowledges nothing", async () => {
  const primary = await cluster.waitForWriter();
  for (const at of otherNodes(primary)) await on(at, "systemctl stop patroni");
  const readStandbyNames = () => cluster.sql(primary, "SHOW synchronous_standby_names");
  await until("the primary to notice that it has no standby", readStandbyNames, (names) => names.includes("*"));
  await on(primary, "systemctl restart patroni");
  const isPrimary = () => cluster.sql(primary, "SELECT NOT pg_is_in_recovery()");
  await until("the primary to return", isPrimary, (said) => said === "t", { seconds: 60 });
  const write = "cd / && timeout 3 runuser -u postgres -- psql -Xqc 'CREATE TABLE alone ()'; echo $?";
  assert.equal(await on(primary, write), "124");
  for (const at of otherNodes(primary)) await on(at, "systemctl start patroni");
});

losesNothing({ "the primary's disk hangs": { inject: hangDisk, heal: resumeDisk } });

test("the primary keeps running while the disks of all servers hang", async (t) => {
  const timeline = await readTimeline();
  const lost = await countLostWrites(t, "postgresql", cluster.runAsClient, async () => {
    ALL_NODES.forEach(hangDisk);
    await sleep(14_000);
    await Promise.all(ALL_NODES.map(resumeDisk));
  });
  assert.equal(lost, 0);
  assert.equal(await readTimeline(), timeline);
});
