import assert from "node:assert/strict";
import { after, before, test, type TestContext } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { ALL_NODES, databaseFaults, otherNodes } from "../harness/database-faults.ts";
import { assertDone, readUnitJournal } from "../harness/databases.ts";
import { TestDatabaseCluster } from "../harness/rendered-databases.ts";
import { Site } from "../harness/site.ts";
import { FAULT_ROUNDS } from "../../support/faultRounds.ts";

let site: Site;
let cluster: TestDatabaseCluster;

before(async () => {
  site = Site.open();
  cluster = await new TestDatabaseCluster(site, "galera").bootstrap();
});
after(() => site.close());

const { on, powerOff, powerOn, cut, uncut, peersOf } = databaseFaults(() => cluster, "mariadb");

/** Cuts the power of all nodes under write load, restarts all except `away`, and asserts that no write is lost. */
async function assertRecoversWithout(t: TestContext, away: number, meanwhile?: () => Promise<void>): Promise<void> {
  const writer = await cluster.waitForWriter();
  const lost = await countLostWrites(t, "galera", cluster.runAsClient, async () => {
    const marked = () => Promise.all(ALL_NODES.map((at) => on(at, "ls /var/lib/galera-status")));
    await until(
      "only the writer to have the writer marker",
      marked,
      (said) => said.join("") === "writes" && said[writer] !== "",
    );
    powerOff(writer, ...otherNodes(writer));
    await powerOn(...otherNodes(away));
    await meanwhile?.();
    const states = () => Promise.all(otherNodes(away).map((at) => on(at, "systemctl is-active mariadb || :")));
    await until("a node to bootstrap the cluster", states, (said) => said.includes("active"), { seconds: 180 });
    await cluster.waitForWriter(otherNodes(away));
  });
  assert.equal(lost, 0);
}

/** Starts the missing node. If it is refused for diverged data, discards that as in docs/recover-a-database.md. */
async function rejoinMissingNode(t: TestContext, away: number): Promise<void> {
  await powerOn(away);
  const state = () => on(away, "systemctl is-active mariadb || :");
  if (
    (await until("MariaDB to start or fail", state, (said) => /^(active|failed)$/.test(said), { seconds: 120 })) ===
    "failed"
  ) {
    assert.match(
      await readUnitJournal(cluster.servers[away]!, "mariadb"),
      /this node has transactions up to seqno \d+, but the running cluster has different transactions/,
    );
    t.diagnostic("the returning node was refused because its data has diverged");
    await on(away, "mv /var/lib/mysql/grastate.dat /root/; systemctl start mariadb");
  }
  await cluster.waitForWriter();
  const rows =
    "mariadb -e 'SET wsrep_sync_wait = 1; SELECT 1 FROM mysql.db' >/dev/null && mariadb-dump --compact app | sha256sum";
  assert.equal(new Set(await Promise.all(ALL_NODES.map((at) => on(at, rows)))).size, 1);
}

for (let round = 0; round < FAULT_ROUNDS; round++)
  test(`after a full power failure, the cluster recovers automatically without a missing standby (round ${round + 1})`, async (t) => {
    const away = otherNodes(await cluster.waitForWriter())[round % 2]!;
    await assertRecoversWithout(t, away);
    await rejoinMissingNode(t, away);
  });

for (let round = 1; round <= FAULT_ROUNDS; round++)
  test(`after a full power failure with the writer missing, the other nodes wait for manual recovery and log why (round ${round})`, async (t) => {
    const writer = await cluster.waitForWriter();
    await assertRecoversWithout(t, writer, async () => {
      for (const at of otherNodes(writer)) {
        const said = () => readUnitJournal(cluster.servers[at]!, "mariadb");
        await until(
          "the node to log why it is waiting",
          said,
          (text) => text.includes("known to have been the writer"),
          { seconds: 120 },
        );
        assert.equal(await on(at, "systemctl is-active mariadb || :"), "activating");
      }
      assert.match(await cluster.recover(writer), /has bootstrapped the cluster/);
    });
    await rejoinMissingNode(t, writer);
  });

test("the writer marker is removed when the writer stops serving clients", async () => {
  const writer = await cluster.waitForWriter();
  const says = (words: string) =>
    until(
      `the writer marker folder to list '${words}'`,
      () => on(writer, "ls /var/lib/galera-status"),
      (said) => said === words,
    );
  for (const [begin, end] of [
    ["mariadb -e 'SET GLOBAL wsrep_desync = ON'", "mariadb -e 'SET GLOBAL wsrep_desync = OFF'"],
    ["systemctl stop galera-status.socket", "systemctl start galera-status.socket"],
    ["systemctl restart mariadb", "true"],
    ["pkill -STOP -x mariadbd", "pkill -CONT -x mariadbd"],
  ] as const) {
    await on(writer, "mariadb -e 'CREATE OR REPLACE TABLE app.marked (i INT PRIMARY KEY)'");
    await says("writes");
    await on(writer, begin);
    await says("");
    await on(writer, end);
    await cluster.waitForWriter();
  }
});

test("manual recovery continues on the last node after two are lost, but does nothing while they still serve", async (t) => {
  const writer = await cluster.waitForWriter();
  const [second, last] = otherNodes(writer) as [number, number];
  const outvoted = () =>
    until(
      "the node to lose quorum",
      () => on(last, "/opt/ha-cluster/galera-without.sh look"),
      (said) => said.startsWith("has"),
    );
  await cut(last, ...peersOf(last));
  await outvoted();
  assert.match(await cluster.recover(), /accepts writes, so no recovery is needed/);
  await uncut(last);
  await cluster.waitForWriter();
  const lost = await countLostWrites(t, "galera", cluster.runAsClient, async () => {
    powerOff(writer, second);
    await outvoted();
    const named = await cluster.servers[last]!.run(`/opt/ha-cluster/galera-without.sh ${cluster.address(writer)}`);
    assert.match(
      named.stderr,
      /^Nothing was changed: \S+ is unreachable from \S+, but is not confirmed to be powered off/,
    );
    assert.match(await cluster.recover(writer, second), /has bootstrapped the cluster/);
    await cluster.waitForWriter([last]);
  });
  assert.equal(lost, 0);
  await powerOn(second);
  await cluster.waitForWriter([second, last]);
  await rejoinMissingNode(t, writer);
});

test("manual recovery bootstraps from the newest node when none is marked safe_to_bootstrap", async () => {
  await cluster.waitForWriter();
  for (const at of [2, 0, 1]) {
    await on(at, `mariadb -e 'CREATE TABLE app.after_${at} (i INT PRIMARY KEY)' && systemctl stop mariadb`);
    await on(at, "sed -i 's/^safe_to_bootstrap:.*/safe_to_bootstrap: 0/' /var/lib/mysql/grastate.dat");
  }
  assert.match(await cluster.recover(), new RegExp(`^${await on(1, "uname -n")} has bootstrapped the cluster`));
  for (const at of [0, 2]) assertDone(await cluster.push(at));
  assert.equal(await on(2, `mariadb -N -e "SHOW TABLES FROM app LIKE 'after%'"`), "after_0\nafter_1\nafter_2");
});
