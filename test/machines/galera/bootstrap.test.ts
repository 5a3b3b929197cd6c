import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { replaceOrThrow } from "../harness/bundles.ts";
import {
  internalAddress,
  assertDone,
  assertRefused,
  bootDatabase,
  bootDatabases,
  countTestRows,
  databaseFiles,
  bootstrapManually,
  DATABASE_OCTETS,
  readUnitJournal,
  allowBootstrap,
  mainPid,
  readGaleraPosition,
  pushDatabase,
  waitUntilSynced,
  insertTestRows,
} from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let databases: [Machine, Machine, Machine];
let serverCount = 3;

before(async () => {
  site = Site.open();
  databases = await bootDatabases(site);
});
after(() => site.close());

/** Simulates Pulumi recreating the bootstrap node, with the same address and an empty disk. */
async function recreateBootstrapNode(): Promise<Machine> {
  databases[2].powerOff();
  serverCount += 1;
  databases[2] = await bootDatabase(site, `db${serverCount}`, DATABASE_OCTETS[2]);
  return databases[2];
}

const LIST_BOOTSTRAP_MARKER = "ls /var/lib/ha-cluster/may-found 2>/dev/null || :";
const DOCS_REFERENCE = /See docs\/recover-a-database\.md of ha-cluster, "Galera is down"/;

test("only a server with permission bootstraps the cluster, and only once", async () => {
  const [first, second, isBootstrapNode] = databases;
  assertRefused(
    await pushDatabase(isBootstrapNode, DATABASE_OCTETS[2]),
    /only the first deployment of a stack may bootstrap an empty cluster/,
    DOCS_REFERENCE,
  );
  assert.match(await allowBootstrap(isBootstrapNode), /may bootstrap the Galera cluster once/);
  assert.match(assertDone(await pushDatabase(isBootstrapNode, DATABASE_OCTETS[2])).stdout, /bootstrapped the cluster/);
  assert.equal(await isBootstrapNode.output(LIST_BOOTSTRAP_MARKER), "");
  assert.match(
    await allowBootstrap(isBootstrapNode),
    /has already been a Galera member, so it will not bootstrap a new cluster/,
  );
  assert.equal(await isBootstrapNode.output(LIST_BOOTSTRAP_MARKER), "");
  for (const [index, machine] of [first, second].entries()) {
    assert.match(assertDone(await pushDatabase(machine, DATABASE_OCTETS[index]!)).stdout, /joined and synced/);
  }
});

test("a push adds the start guard to a server from an older release without restarting MariaDB", async () => {
  const [first] = databases;
  const before = await mainPid(first);
  const [guard, rest] = [
    /^==> \/etc\/systemd\/system\/mariadb\.service\.d[^]*?(?=^==> )/m,
    databaseFiles(DATABASE_OCTETS[0]),
  ];
  const old = replaceOrThrow(rest.replace(guard, ""), "NODE=", "BOOTSTRAP=yes\nNODE=");
  assertDone(await first.push("database", "files", old));
  assert.equal(await first.output("systemctl show -p ExecStartPre --value mariadb"), "");
  assertDone(await first.push("database", "files", databaseFiles(DATABASE_OCTETS[0])));
  assert.match(await first.output("systemctl show -p ExecStartPre --value mariadb"), /galera-guard\.sh start/);
  assert.equal(await mainPid(first), before);
});

test("a recreated bootstrap node does not bootstrap while the other nodes are stopped, and no row is lost", async () => {
  const [first, second] = databases;
  await insertTestRows(databases[2], 100);
  await first.output("systemctl stop mariadb");
  await insertTestRows(second, 20);
  await second.output("systemctl stop mariadb");
  const [ofFirst, ofSecond] = [await readGaleraPosition(first), await readGaleraPosition(second)];

  const fresh = await recreateBootstrapNode();
  const has = (host: number, what: string): RegExp => new RegExp(`${internalAddress(host)} has ${what}$`, "m");
  const words = [
    /this node has no data, but there is data on \S+\.211 \S+\.212\./,
    has(DATABASE_OCTETS[0], ofFirst),
    has(DATABASE_OCTETS[1], ofSecond),
    DOCS_REFERENCE,
  ];
  assertRefused(await pushDatabase(fresh, DATABASE_OCTETS[2]), ...words);
  assert.match(await fresh.output("systemctl is-active mariadb || :; ls /etc/ha-cluster"), /^inactive\nsecrets$/);
  // It also refuses if the permission is granted again, as after a loss of the Pulumi state.
  await allowBootstrap(fresh);
  assertRefused(await pushDatabase(fresh, DATABASE_OCTETS[2]), ...words);
  // The node that stopped first must not bootstrap either.
  const older = await first.push("database", "files", databaseFiles(DATABASE_OCTETS[0]));
  assert.notEqual(older.code, 0);
  assert.match(older.stderr, /198\.51\.100\.212 has newer data/);

  await bootstrapManually(second);
  await first.output("systemctl start mariadb");
  await waitUntilSynced(first, 2);
  assertDone(await pushDatabase(fresh, DATABASE_OCTETS[2]));
  for (const machine of databases) assert.equal(await countTestRows(machine), 120);
  assert.equal(await fresh.output(LIST_BOOTSTRAP_MARKER), "");
});

test("if the node that stopped last is lost, the other nodes wait at boot and log each node's position", async () => {
  const [first, second] = databases;
  await insertTestRows(first, 10);
  for (const machine of databases) await machine.output("systemctl stop mariadb");
  const known = [await readGaleraPosition(first), await readGaleraPosition(second)];
  const fresh = await recreateBootstrapNode();
  for (const machine of [first, second]) machine.powerOff();
  await Promise.all([first.powerOn(), second.powerOn()]);

  assertRefused(
    await pushDatabase(fresh, DATABASE_OCTETS[2]),
    /this node has no data, but there is data on/,
    DOCS_REFERENCE,
  );
  const told = await until(
    "galera-boot to log why it is waiting",
    () => readUnitJournal(second, "galera-boot"),
    // Nodes recover their positions at different times, and galera-boot logs each change.
    (said) => DOCS_REFERENCE.test(said) && known.every((what) => said.includes(what)),
    { seconds: 90 },
  );
  assert.match(told, /no reachable node is marked safe_to_bootstrap/);
  assert.equal(await first.output("systemctl is-active mariadb || :"), "failed");

  await bootstrapManually(second);
  await waitUntilSynced(first, 2);
  assertDone(await pushDatabase(fresh, DATABASE_OCTETS[2]));
  for (const machine of databases) assert.equal(await countTestRows(machine), 130);
});

test("after a clean stop and reboot of all nodes, the node that stopped last bootstraps the cluster", async () => {
  for (const machine of databases) await machine.output("systemctl stop mariadb");
  for (const machine of databases) machine.powerOff();
  await Promise.all(databases.map((machine) => machine.powerOn()));
  for (const machine of databases) await waitUntilSynced(machine, 3, 120);
  assert.match(await readUnitJournal(databases[2], "galera-boot"), /This node stopped last.*Bootstrapping the cluster/);
  for (const machine of databases) assert.equal(await countTestRows(machine), 130);
});
