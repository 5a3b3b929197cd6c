import assert from "node:assert/strict";
import { after, before, test, type TestContext } from "node:test";
import { until } from "../../../clients/poll";
import { lostWrites } from "../../monitors/writes";
import { ALL, faultsOf, others } from "../harness/database-faults";
import { assertDone, journal } from "../harness/databases";
import { RenderedDatabases } from "../harness/rendered-databases";
import { Site } from "../harness/site";

let site: Site;
let cluster: RenderedDatabases;

before(async () => {
  site = Site.open();
  cluster = await new RenderedDatabases(site, "galera").found();
});
after(() => site.close());

const { on, powerOff, powerOn, cut, uncut, peersOf } = faultsOf(() => cluster, "mariadb");

/** All lose their power while clients write, and all but one come back. */
async function without(t: TestContext, away: number, meanwhile?: () => Promise<void>): Promise<void> {
  const writer = await cluster.writer();
  const lost = await lostWrites(t, "galera", cluster.client, async () => {
    const marked = () => Promise.all(ALL.map((at) => on(at, "ls /var/lib/galera-status")));
    await until("the writer alone to say so", marked, (said) => said.join("") === "writes" && said[writer] !== "");
    powerOff(writer, ...others(writer));
    await powerOn(...others(away));
    await meanwhile?.();
    const states = () => Promise.all(others(away).map((at) => on(at, "systemctl is-active mariadb || :")));
    await until("one to start the cluster", states, (said) => said.includes("active"), { seconds: 180 });
    await cluster.writer(others(away));
  });
  assert.equal(lost, 0);
}

/** It joins; or it has transactions that the others have not, and is given up as docs/recover-a-database.md says. */
async function returns(t: TestContext, away: number): Promise<void> {
  await powerOn(away);
  const state = () => on(away, "systemctl is-active mariadb || :");
  if (
    (await until("it to start, or not", state, (said) => /^(active|failed)$/.test(said), { seconds: 120 })) === "failed"
  ) {
    assert.match(
      await journal(cluster.servers[away]!, "mariadb"),
      /it has transactions up to \d+, and the cluster that runs has others/,
    );
    t.diagnostic("the one that was away is refused");
    await on(away, "mv /var/lib/mysql/grastate.dat /root/; systemctl start mariadb");
  }
  await cluster.writer();
  const rows =
    "mariadb -e 'SET wsrep_sync_wait = 1; SELECT 1 FROM mysql.db' >/dev/null && mariadb-dump --compact app | sha256sum";
  assert.equal(new Set(await Promise.all(ALL.map((at) => on(at, rows)))).size, 1);
}

for (const [round, choice] of [0, 1, 0].entries())
  test(`all lose their power, and one that did not write stays away (${round + 1}): the others go on by themselves`, async (t) => {
    const away = others(await cluster.writer())[choice]!;
    await without(t, away);
    await returns(t, away);
  });

for (const round of [1, 2, 3])
  test(`all lose their power, and the writer stays away (${round}): the others say why they wait, and go on at an operator's word`, async (t) => {
    const writer = await cluster.writer();
    await without(t, writer, async () => {
      for (const at of others(writer)) {
        const said = () => journal(cluster.servers[at]!, "mariadb");
        await until("it to say why", said, (text) => text.includes("known to have been the writer"), { seconds: 120 });
        assert.equal(await on(at, "systemctl is-active mariadb || :"), "activating");
      }
      assert.match(await cluster.recover(writer), /has started the cluster anew/);
    });
    await returns(t, writer);
  });

test("a writer that takes no clients for a while does not say that it writes", async () => {
  const writer = await cluster.writer();
  const says = (words: string) =>
    until(
      `its mark to be '${words}'`,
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
    await cluster.writer();
  }
});

test("two are lost, the writer among them: the last one goes on at an operator's word, and not while the others serve", async (t) => {
  const writer = await cluster.writer();
  const [second, last] = others(writer) as [number, number];
  const outvoted = () =>
    until(
      "it to be outvoted",
      () => on(last, "/opt/ha-cluster/galera-without.sh look"),
      (said) => said.startsWith("has"),
    );
  await cut(last, ...peersOf(last));
  await outvoted();
  assert.match(await cluster.recover(), /accepts writes, so no recovery is needed/);
  await uncut(last);
  await cluster.writer();
  const lost = await lostWrites(t, "galera", cluster.client, async () => {
    powerOff(writer, second);
    await outvoted();
    const named = await cluster.servers[last]!.run(`/opt/ha-cluster/galera-without.sh ${cluster.address(writer)}`);
    assert.match(named.stderr, /^nothing was changed: \S+ does not answer \S+, and is not said to be off/);
    assert.match(await cluster.recover(writer, second), /has started the cluster anew/);
    await cluster.writer([last]);
  });
  assert.equal(lost, 0);
  await powerOn(second);
  await cluster.writer([second, last]);
  await returns(t, writer);
});

test("all have stopped, and none knows that it was the last: they go on with the one that has the most", async () => {
  await cluster.writer();
  for (const at of [2, 0, 1]) {
    await on(at, `mariadb -e 'CREATE TABLE app.after_${at} (i INT PRIMARY KEY)' && systemctl stop mariadb`);
    await on(at, "sed -i 's/^safe_to_bootstrap:.*/safe_to_bootstrap: 0/' /var/lib/mysql/grastate.dat");
  }
  assert.match(await cluster.recover(), new RegExp(`^${await on(1, "uname -n")} has started the cluster anew`));
  for (const at of [0, 2]) assertDone(await cluster.push(at));
  assert.equal(await on(2, `mariadb -N -e "SHOW TABLES FROM app LIKE 'after%'"`), "after_0\nafter_1\nafter_2");
});
