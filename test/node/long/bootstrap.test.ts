import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/poll";
import { edit } from "../harness/bundles";
import {
  address,
  assertDone,
  assertRefused,
  bootDatabase,
  bootDatabases,
  count,
  databaseFiles,
  foundByHand,
  HOSTS,
  journal,
  letFound,
  mainPid,
  position,
  pushDatabase,
  synced,
  write,
} from "../harness/databases";
import type { Machine } from "../harness/machine";
import { Site } from "../harness/site";

let site: Site;
let databases: [Machine, Machine, Machine];
let made = 3;

before(async () => {
  site = Site.open();
  databases = await bootDatabases(site);
});
after(() => site.close());

/** Simulates Pulumi recreating the bootstrap node, with the same address and an empty disk. */
async function replaceFounder(): Promise<Machine> {
  databases[2].powerOff();
  made += 1;
  databases[2] = await bootDatabase(site, `db${made}`, HOSTS[2]);
  return databases[2];
}

const MARK = "ls /var/lib/ha-cluster/may-found 2>/dev/null || :";
const SECTION = /See docs\/recover-a-database\.md of ha-cluster, "No database runs"/;

test("only a server with permission bootstraps the cluster, and only once", async () => {
  const [first, second, founder] = databases;
  assertRefused(
    await pushDatabase(founder, HOSTS[2]),
    /only the first deployment of a stack may bootstrap an empty cluster/,
    SECTION,
  );
  assert.match(await letFound(founder), /may bootstrap the Galera cluster once/);
  assert.match(assertDone(await pushDatabase(founder, HOSTS[2])).stdout, /bootstrapped the cluster/);
  assert.equal(await founder.output(MARK), "");
  assert.match(await letFound(founder), /has already been a Galera member, so it will not bootstrap a new cluster/);
  assert.equal(await founder.output(MARK), "");
  for (const [index, machine] of [first, second].entries()) {
    assert.match(assertDone(await pushDatabase(machine, HOSTS[index]!)).stdout, /joined and synced/);
  }
});

test("a push adds the start guard to a server from an older release without restarting MariaDB", async () => {
  const [first] = databases;
  const before = await mainPid(first);
  const [guard, rest] = [/^==> \/etc\/systemd\/system\/mariadb\.service\.d[^]*?(?=^==> )/m, databaseFiles(HOSTS[0])];
  const old = edit(rest.replace(guard, ""), "NODE=", "BOOTSTRAP=yes\nNODE=");
  assertDone(await first.push("database", "files", old));
  assert.equal(await first.output("systemctl show -p ExecStartPre --value mariadb"), "");
  assertDone(await first.push("database", "files", databaseFiles(HOSTS[0])));
  assert.match(await first.output("systemctl show -p ExecStartPre --value mariadb"), /galera-guard\.sh start/);
  assert.equal(await mainPid(first), before);
});

test("a recreated bootstrap node does not bootstrap while the other nodes are stopped, and no row is lost", async () => {
  const [first, second] = databases;
  await write(databases[2], 100);
  await first.output("systemctl stop mariadb");
  await write(second, 20);
  await second.output("systemctl stop mariadb");
  const [ofFirst, ofSecond] = [await position(first), await position(second)];

  const fresh = await replaceFounder();
  const has = (host: number, what: string): RegExp => new RegExp(`${address(host)} has ${what}$`, "m");
  const words = [
    /this node has no data, but there is data on \S+\.211 \S+\.212\./,
    has(HOSTS[0], ofFirst),
    has(HOSTS[1], ofSecond),
    SECTION,
  ];
  assertRefused(await pushDatabase(fresh, HOSTS[2]), ...words);
  assert.match(await fresh.output("systemctl is-active mariadb || :; ls /etc/ha-cluster"), /^inactive\nsecrets$/);
  // It also refuses if the permission is granted again, as after a loss of the Pulumi state.
  await letFound(fresh);
  assertRefused(await pushDatabase(fresh, HOSTS[2]), ...words);
  // The node that stopped first must not bootstrap either.
  const older = await first.push("database", "files", databaseFiles(HOSTS[0]));
  assert.notEqual(older.code, 0);
  assert.match(older.stderr, /198\.51\.100\.212 has newer data/);

  await foundByHand(second);
  await first.output("systemctl start mariadb");
  await synced(first, 2);
  assertDone(await pushDatabase(fresh, HOSTS[2]));
  for (const machine of databases) assert.equal(await count(machine), 120);
  assert.equal(await fresh.output(MARK), "");
});

test("if the node that stopped last is lost, the other nodes wait at boot and log each node's position", async () => {
  const [first, second] = databases;
  await write(first, 10);
  for (const machine of databases) await machine.output("systemctl stop mariadb");
  const known = [await position(first), await position(second)];
  const fresh = await replaceFounder();
  for (const machine of [first, second]) machine.powerOff();
  await Promise.all([first.powerOn(), second.powerOn()]);

  assertRefused(await pushDatabase(fresh, HOSTS[2]), /this node has no data, but there is data on/, SECTION);
  const told = await until(
    "galera-boot to log why it is waiting",
    () => journal(second, "galera-boot"),
    // Nodes recover their positions at different times, and galera-boot logs each change.
    (said) => SECTION.test(said) && known.every((what) => said.includes(what)),
    { seconds: 90 },
  );
  assert.match(told, /no reachable node is marked safe_to_bootstrap/);
  assert.equal(await first.output("systemctl is-active mariadb || :"), "failed");

  await foundByHand(second);
  await synced(first, 2);
  assertDone(await pushDatabase(fresh, HOSTS[2]));
  for (const machine of databases) assert.equal(await count(machine), 130);
});

test("after a clean stop and reboot of all nodes, the node that stopped last bootstraps the cluster", async () => {
  for (const machine of databases) await machine.output("systemctl stop mariadb");
  for (const machine of databases) machine.powerOff();
  await Promise.all(databases.map((machine) => machine.powerOn()));
  for (const machine of databases) await synced(machine, 3, 120);
  assert.match(await journal(databases[2], "galera-boot"), /This node stopped last.*Bootstrapping the cluster/);
  for (const machine of databases) assert.equal(await count(machine), 130);
});
