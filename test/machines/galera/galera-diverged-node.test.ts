import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import {
  assertDone,
  bootDatabases,
  countTestRows,
  databaseFiles,
  bootstrapManually,
  DATABASE_OCTETS,
  readUnitJournal,
  allowBootstrap,
  readGaleraPosition,
  pushDatabase,
  countRowsStandalone,
  waitUntilSynced,
  insertTestRows,
} from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let first: Machine, second: Machine, third: Machine;

before(async () => {
  site = Site.open();
  [first, second, third] = await bootDatabases(site);
  await allowBootstrap(second);
  assertDone(await pushDatabase(second, DATABASE_OCTETS[1]));
  assertDone(await pushDatabase(first, DATABASE_OCTETS[0]));
  await insertTestRows(first, 50);
});
after(() => site.close());

const DOCS_REFERENCE = /See docs\/recover-a-database\.md of ha-cluster, "A database refuses to start"/;

/** Asserts that a push, galera-boot and manual starts are all refused, and leave grastate.dat unchanged. */
async function assertRefusesAllStarts(machine: Machine, host: number, ...words: RegExp[]): Promise<void> {
  const before = await machine.output("cat /var/lib/mysql/grastate.dat");
  const told = async (unit: string): Promise<void> => {
    await until(
      `${unit} to log why the start was refused`,
      () => readUnitJournal(machine, unit),
      (text) => [DOCS_REFERENCE, ...words].every((word) => word.test(text)),
      { seconds: 60 },
    );
  };
  const pushed = await machine.push("database", "files", databaseFiles(host));
  assert.notEqual(pushed.code, 0);
  for (const word of [DOCS_REFERENCE, ...words]) assert.match(pushed.stderr, word);
  assert.notEqual((await machine.run("systemctl start mariadb")).code, 0);
  await told("mariadb");
  await machine.output("touch /var/lib/ha-cluster/galera-joined; systemctl restart galera-boot");
  await told("galera-boot");
  await machine.output("systemctl stop galera-boot");
  assert.notEqual((await machine.run("galera_new_cluster")).code, 0);
  assert.match(await readUnitJournal(machine, "mariadb"), /a cluster is already running on 198\.51\.100\.\d+/);
  await machine.output("systemctl reset-failed mariadb");
  assert.equal(await machine.output("cat /var/lib/mysql/grastate.dat"), before);
}

/** Discards the node's data and rejoins, as described in docs/recover-a-database.md. */
async function discardDataAndRejoin(machine: Machine): Promise<void> {
  await machine.output("mv /var/lib/mysql/grastate.dat /root/; systemctl start mariadb");
}

test("a crashed node refuses to join a running cluster that has fewer transactions", async () => {
  await first.output("systemctl stop mariadb");
  await insertTestRows(second, 30);
  await second.output("systemctl kill -s KILL mariadb; systemctl stop mariadb; systemctl reset-failed mariadb || :");
  assert.match(await readGaleraPosition(second), /:-1$/);
  // Simulate an operator who bootstraps from the older node by mistake.
  await bootstrapManually(first);
  assert.equal(await countTestRows(first), 50);
  await assertRefusesAllStarts(
    second,
    DATABASE_OCTETS[1],
    /this node has transactions up to seqno \d+, but the running cluster only up to \d+/,
  );

  await first.output("systemctl stop mariadb");
  await bootstrapManually(second);
  // The node is refused, because it may have accepted writes after its manual bootstrap.
  assert.notEqual((await first.run("systemctl start mariadb")).code, 0);
  await discardDataAndRejoin(first);
  await waitUntilSynced(first, 2);
  for (const machine of [first, second]) assert.equal(await countTestRows(machine), 80);
});

test("a node with diverged rows refuses to join a cluster that was bootstrapped without it", async () => {
  await first.output("systemctl stop mariadb");
  await insertTestRows(second, 5);
  await second.output("systemctl kill -s KILL mariadb; systemctl stop mariadb; systemctl reset-failed mariadb || :");
  await bootstrapManually(first);
  await insertTestRows(first, 30);
  await assertRefusesAllStarts(
    second,
    DATABASE_OCTETS[1],
    /the running cluster has different transactions from \d+ on, because one side was bootstrapped without the other/,
  );
  await discardDataAndRejoin(second);
  await waitUntilSynced(second, 2);
  await second.output("systemctl restart mariadb");
  await waitUntilSynced(second, 2);
  for (const machine of [first, second]) assert.equal(await countTestRows(machine), 110);
});

test("nodes with data refuse to join a new cluster with a different UUID", async () => {
  await first.output("systemctl stop mariadb");
  await second.output("systemctl stop mariadb");
  const uuid = (await readGaleraPosition(first)).split(":")[0]!;
  // Worst case: the nodes with data have no status service, and an empty server is allowed to bootstrap.
  for (const machine of [first, second]) await machine.output("systemctl stop galera-status.socket");
  await allowBootstrap(third);
  assert.match(assertDone(await pushDatabase(third, DATABASE_OCTETS[2])).stdout, /bootstrapped the cluster/);
  for (const machine of [first, second]) await machine.output("systemctl start galera-status.socket");
  const later = await third.output("mariadb -N -e \"SHOW STATUS LIKE 'wsrep_cluster_state_uuid'\" | cut -f 2");
  assert.notEqual(later, uuid);

  const words = new RegExp(
    `this node has data from cluster ${uuid}, which the running cluster ${later} would overwrite`,
  );
  await assertRefusesAllStarts(first, DATABASE_OCTETS[0], words);
  assert.notEqual((await second.run("systemctl start mariadb")).code, 0);
  assert.equal(await countRowsStandalone(second), 110);

  await third.output("systemctl stop mariadb");
  // A waiting node would join the first cluster that appears.
  await first.output("systemctl reset-failed mariadb || :; systemctl start --no-block mariadb");
  await until(
    "db1 to listen for a cluster",
    () => first.output("ss -Hltn"),
    (said) => said.includes(":4567"),
    { seconds: 30 },
  );
  assert.notEqual((await third.run("galera_new_cluster")).code, 0);
  assert.match(
    await readUnitJournal(third, "mariadb"),
    /198\.51\.100\.211 is waiting for a cluster, and would lose its data/,
  );
  await first.output("systemctl kill -s KILL mariadb; systemctl stop mariadb; systemctl reset-failed mariadb || :");
  await bootstrapManually(second);
  await first.output("systemctl start mariadb");
  await waitUntilSynced(first, 2);
  assert.notEqual((await third.run("systemctl start mariadb")).code, 0);
  await third.output("rm /var/lib/mysql/grastate.dat; systemctl start mariadb");
  await waitUntilSynced(third, 3);
  for (const machine of [first, second, third]) assert.equal(await countTestRows(machine), 110);
});

test("a node that crashed during an ALTER TABLE does not bootstrap a new cluster, and its data can be recovered", async () => {
  for (const machine of [third, first]) await machine.output("systemctl stop mariadb");
  const [uuid] = (await readGaleraPosition(first)).split(":");
  await insertTestRows(second, 5);
  // A crash during ALTER TABLE leaves a zero UUID in grastate.dat.
  await second.output(`systemctl kill -s KILL mariadb; systemctl stop mariadb; systemctl reset-failed mariadb || :
sed -i 's/^uuid:.*/uuid: 00000000-0000-0000-0000-000000000000/' /var/lib/mysql/grastate.dat`);
  const pushed = await second.push("database", "files", databaseFiles(DATABASE_OCTETS[1]));
  assert.match(pushed.stderr, /MariaDB on this node crashed during an ALTER TABLE/);
  assert.match(pushed.stderr, new RegExp(`\\(this node\\) has ${uuid!}:\\d+, possibly inconsistent$`, "m"));
  for (const start of ["systemctl start mariadb", "galera_new_cluster"])
    assert.notEqual((await second.run(start)).code, 0);

  await second.output(`systemctl reset-failed mariadb || :; rm -f /var/lib/mysql/gvwstate.dat
sed -i 's/^uuid:.*/uuid: ${uuid!}/' /var/lib/mysql/grastate.dat`);
  await bootstrapManually(second);
  for (const machine of [first, third]) await machine.output("systemctl start mariadb");
  await waitUntilSynced(third, 3);
  for (const machine of [first, second, third]) assert.equal(await countTestRows(machine), 115);
});
