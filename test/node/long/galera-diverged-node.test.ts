import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/poll";
import {
  assertDone,
  bootDatabases,
  count,
  databaseFiles,
  foundByHand,
  HOSTS,
  journal,
  letFound,
  position,
  pushDatabase,
  rowsOfRefused,
  synced,
  write,
} from "../harness/databases";
import type { Machine } from "../harness/machine";
import { Site } from "../harness/site";

let site: Site;
let first: Machine, second: Machine, third: Machine;

before(async () => {
  site = Site.open();
  [first, second, third] = await bootDatabases(site);
  await letFound(second);
  assertDone(await pushDatabase(second, HOSTS[1]));
  assertDone(await pushDatabase(first, HOSTS[0]));
  await write(first, 50);
});
after(() => site.close());

const SECTION = /See docs\/recover-a-database\.md of ha-cluster, "A database refuses to start"/;

/** Asserts that a push, galera-boot and manual starts are all refused, and leave grastate.dat unchanged. */
async function refusesAllStarts(machine: Machine, host: number, ...words: RegExp[]): Promise<void> {
  const before = await machine.output("cat /var/lib/mysql/grastate.dat");
  const told = async (unit: string): Promise<void> => {
    await until(
      `${unit} to log why the start was refused`,
      () => journal(machine, unit),
      (text) => [SECTION, ...words].every((word) => word.test(text)),
      { seconds: 60 },
    );
  };
  const pushed = await machine.push("database", "files", databaseFiles(host));
  assert.notEqual(pushed.code, 0);
  for (const word of [SECTION, ...words]) assert.match(pushed.stderr, word);
  assert.notEqual((await machine.run("systemctl start mariadb")).code, 0);
  await told("mariadb");
  await machine.output("touch /var/lib/ha-cluster/galera-joined; systemctl restart galera-boot");
  await told("galera-boot");
  await machine.output("systemctl stop galera-boot");
  assert.notEqual((await machine.run("galera_new_cluster")).code, 0);
  assert.match(await journal(machine, "mariadb"), /a cluster is already running on 198\.51\.100\.\d+/);
  await machine.output("systemctl reset-failed mariadb");
  assert.equal(await machine.output("cat /var/lib/mysql/grastate.dat"), before);
}

/** Discards the node's data and rejoins, as described in docs/recover-a-database.md. */
async function giveUp(machine: Machine): Promise<void> {
  await machine.output("mv /var/lib/mysql/grastate.dat /root/; systemctl start mariadb");
}

test("a crashed node refuses to join a running cluster that has fewer transactions", async () => {
  await first.output("systemctl stop mariadb");
  await write(second, 30);
  await second.output("systemctl kill -s KILL mariadb; systemctl stop mariadb; systemctl reset-failed mariadb || :");
  assert.match(await position(second), /:-1$/);
  // Simulate an operator who bootstraps from the older node by mistake.
  await foundByHand(first);
  assert.equal(await count(first), 50);
  await refusesAllStarts(
    second,
    HOSTS[1],
    /this node has transactions up to seqno \d+, but the running cluster only up to \d+/,
  );

  await first.output("systemctl stop mariadb");
  await foundByHand(second);
  // The node is refused, because it may have accepted writes after its manual bootstrap.
  assert.notEqual((await first.run("systemctl start mariadb")).code, 0);
  await giveUp(first);
  await synced(first, 2);
  for (const machine of [first, second]) assert.equal(await count(machine), 80);
});

test("a node with diverged rows refuses to join a cluster that was bootstrapped without it", async () => {
  await first.output("systemctl stop mariadb");
  await write(second, 5);
  await second.output("systemctl kill -s KILL mariadb; systemctl stop mariadb; systemctl reset-failed mariadb || :");
  await foundByHand(first);
  await write(first, 30);
  await refusesAllStarts(
    second,
    HOSTS[1],
    /the running cluster has different transactions from \d+ on, because one side was bootstrapped without the other/,
  );
  await giveUp(second);
  await synced(second, 2);
  await second.output("systemctl restart mariadb");
  await synced(second, 2);
  for (const machine of [first, second]) assert.equal(await count(machine), 110);
});

test("nodes with data refuse to join a new cluster with a different UUID", async () => {
  await first.output("systemctl stop mariadb");
  await second.output("systemctl stop mariadb");
  const uuid = (await position(first)).split(":")[0]!;
  // Worst case: the nodes with data have no status service, and an empty server is allowed to bootstrap.
  for (const machine of [first, second]) await machine.output("systemctl stop galera-status.socket");
  await letFound(third);
  assert.match(assertDone(await pushDatabase(third, HOSTS[2])).stdout, /bootstrapped the cluster/);
  for (const machine of [first, second]) await machine.output("systemctl start galera-status.socket");
  const later = await third.output("mariadb -N -e \"SHOW STATUS LIKE 'wsrep_cluster_state_uuid'\" | cut -f 2");
  assert.notEqual(later, uuid);

  const words = new RegExp(
    `this node has data from cluster ${uuid}, which the running cluster ${later} would overwrite`,
  );
  await refusesAllStarts(first, HOSTS[0], words);
  assert.notEqual((await second.run("systemctl start mariadb")).code, 0);
  assert.equal(await rowsOfRefused(second), 110);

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
  assert.match(await journal(third, "mariadb"), /198\.51\.100\.211 is waiting for a cluster, and would lose its data/);
  await first.output("systemctl kill -s KILL mariadb; systemctl stop mariadb; systemctl reset-failed mariadb || :");
  await foundByHand(second);
  await first.output("systemctl start mariadb");
  await synced(first, 2);
  assert.notEqual((await third.run("systemctl start mariadb")).code, 0);
  await third.output("rm /var/lib/mysql/grastate.dat; systemctl start mariadb");
  await synced(third, 3);
  for (const machine of [first, second, third]) assert.equal(await count(machine), 110);
});

test("a node that crashed during an ALTER TABLE does not bootstrap a new cluster, and its data can be recovered", async () => {
  for (const machine of [third, first]) await machine.output("systemctl stop mariadb");
  const [uuid] = (await position(first)).split(":");
  await write(second, 5);
  // A crash during ALTER TABLE leaves a zero UUID in grastate.dat.
  await second.output(`systemctl kill -s KILL mariadb; systemctl stop mariadb; systemctl reset-failed mariadb || :
sed -i 's/^uuid:.*/uuid: 00000000-0000-0000-0000-000000000000/' /var/lib/mysql/grastate.dat`);
  const pushed = await second.push("database", "files", databaseFiles(HOSTS[1]));
  assert.match(pushed.stderr, /MariaDB on this node crashed during an ALTER TABLE/);
  assert.match(pushed.stderr, new RegExp(`\\(this node\\) has ${uuid!}:\\d+, possibly inconsistent$`, "m"));
  for (const start of ["systemctl start mariadb", "galera_new_cluster"])
    assert.notEqual((await second.run(start)).code, 0);

  await second.output(`systemctl reset-failed mariadb || :; rm -f /var/lib/mysql/gvwstate.dat
sed -i 's/^uuid:.*/uuid: ${uuid!}/' /var/lib/mysql/grastate.dat`);
  await foundByHand(second);
  for (const machine of [first, third]) await machine.output("systemctl start mariadb");
  await synced(third, 3);
  for (const machine of [first, second, third]) assert.equal(await count(machine), 115);
});
