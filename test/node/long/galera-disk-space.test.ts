import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import { until } from "../../../clients/poll";
import { ALL, faultsOf, others } from "../harness/database-faults";
import { assertDone, mainPid } from "../harness/databases";
import { ontoSmallDisk } from "../harness/disks";
import { RenderedDatabases } from "../harness/rendered-databases";
import { Site } from "../harness/site";

const DATA = "/var/lib/mysql";

let site: Site;
let cluster: RenderedDatabases;
let writer: number;

const { on, lostBy } = faultsOf(() => cluster, "mariadb");
const sql = (at: number, statement: string): Promise<string> => on(at, `mariadb -N -e "${statement}"`);
const free = (at: number): Promise<string> => on(at, `rm -f ${DATA}/filler`);
const leave = (at: number, mebibytes: number): Promise<string> =>
  on(
    at,
    `cd ${DATA}; touch filler; size=$(($(df -B1 --output=avail . | tail -n 1) + $(stat -c %s filler) - ${mebibytes} * 1048576))
truncate -s $size filler; fallocate -l $size filler`,
  );
const says = (at: number): Promise<string> =>
  cluster.client(`/opt/ha-cluster/ask.sh http ${cluster.address(at)} 9200 /synced 3 2>&1 || :`);
const comesToSay = (at: number, words: RegExp): Promise<string> =>
  until(
    `the health check to match ${words}`,
    () => says(at),
    (said) => words.test(said),
  );

/** Runs the disk check to completion, and returns the node's health check response. */
async function decides(at: number): Promise<string> {
  await on(at, "runuser -u mysql /opt/ha-cluster/galera-room.sh");
  return says(at);
}

before(async () => {
  site = Site.open();
  cluster = await new RenderedDatabases(site, "galera").found();
  for (const at of ALL) {
    await on(at, ontoSmallDisk("database", DATA));
    assertDone(await cluster.push(at));
  }
});
after(() => site.close());
// There is no failback, so a test may leave another node as the writer.
beforeEach(async () => {
  writer = await cluster.writer();
});

test("a writer with a full disk leaves rotation, reports why, and returns once space is free", async (t) => {
  const before = await mainPid(cluster.servers[writer]!);
  const begin = async (): Promise<void> => {
    await leave(writer, 100);
    assert.equal(await decides(writer), "synced");
    await leave(writer, 40);
    await cluster.writer(others(writer));
    const { lacks } = await cluster.state(writer);
    assert.deepEqual(
      lacks.map(({ found }) => found),
      ["full: the node is out of rotation until you free some space", "Donor/Desynced"],
    );
    assert.match(
      (await cluster.servers[others(writer)[0]!]!.run("/opt/ha-cluster/farewell.sh database")).stderr,
      /its disk is full/,
    );
    assert.match((await cluster.push(writer)).stderr, /MiB are free in .*\. Free some disk space first/);
    await leave(writer, 100);
    assert.match(await decides(writer), /its disk is full/);
  };
  assert.equal(await lostBy(t, { begin, heal: free }), 0);
  assert.equal(await mainPid(cluster.servers[writer]!), before);
});

for (const [name, begin, end] of [
  ["is also low on disk space", (at: number) => leave(at, 400), free],
  [
    "is not synced",
    (at: number) => sql(at, "SET GLOBAL wsrep_desync = ON"),
    (at: number) => sql(at, "SET GLOBAL wsrep_desync = OFF"),
  ],
  [
    "is down",
    (at: number) => on(at, "systemctl stop mariadb"),
    async (at: number) => assertDone(await cluster.push(at)),
  ],
] as const)
  test(`a writer with a full disk stays in rotation while another node ${name}`, async () => {
    const other = others(writer)[1]!;
    await begin(other);
    await leave(writer, 40);
    const meanwhile = await decides(writer);
    await end(other);
    await comesToSay(writer, /its disk is full/);
    await free(writer);
    await comesToSay(writer, /^synced/);
    assert.equal(meanwhile, "synced");
  });

test("a node with a full disk returns to rotation when no other node serves clients", async () => {
  await leave(writer, 40);
  await comesToSay(writer, /its disk is full/);
  for (const at of others(writer)) await sql(at, "SET GLOBAL wsrep_desync = ON");
  await comesToSay(writer, /^synced/);
  await free(writer);
  for (const at of others(writer)) await sql(at, "SET GLOBAL wsrep_desync = OFF");
  await cluster.writer();
});

test("a node with a full disk returns to rotation when it is needed for quorum", async () => {
  const other = others(writer)[0]!;
  await leave(writer, 40);
  await comesToSay(writer, /its disk is full/);
  await on(other, "systemctl stop mariadb");
  await comesToSay(writer, /^synced/);
  await free(writer);
  assertDone(await cluster.push(other));
});

test("the disk check leaves a manually desynced node desynced", async () => {
  await sql(writer, "SET GLOBAL wsrep_desync = ON");
  await leave(writer, 40);
  await decides(writer);
  await free(writer);
  await decides(writer);
  assert.equal(await sql(writer, "SELECT @@wsrep_desync; SET GLOBAL wsrep_desync = OFF"), "1");
});

test("no write is lost when the writer's disk fills suddenly and MariaDB exits (three rounds)", async (t) => {
  const begin = async (): Promise<void> => {
    const other = others(writer)[0]!;
    const since = await on(writer, `date +%s; cat /dev/zero >${DATA}/filler || :`);
    const size = async (): Promise<string> => {
      await sql(other, "INSERT INTO app.large (words) VALUES (REPEAT('x', 60000))").catch(String);
      return sql(other, "SHOW STATUS LIKE 'wsrep_cluster_size'");
    };
    await until("the node with the full disk to be evicted", size, (said) => said.endsWith("2"), { seconds: 90 });
    assert.match(await on(writer, `journalctl -q -o cat -u mariadb --since @${since}`), /is full|disk space/i);
  };
  const heal = async (): Promise<void> => {
    await free(writer);
    assertDone(await cluster.push(writer));
  };
  for (let round = 0; round < 3; round++) {
    writer = await cluster.writer();
    await sql(writer, "CREATE OR REPLACE TABLE app.large (i INT AUTO_INCREMENT PRIMARY KEY, words TEXT)");
    assert.equal(await lostBy(t, { begin, heal }), 0);
  }
});
