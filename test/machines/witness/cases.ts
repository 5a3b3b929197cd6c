import assert from "node:assert/strict";
import { after, before, test, type TestContext } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { getDatabaseEngine } from "../../../core/tiers/database/engines.ts";
import { WITH_QUORUM_RISK, WITH_WITNESS } from "../../support/specs.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { ALL_NODES, type DatabaseFault, databaseFaults } from "../harness/database-faults.ts";
import { assertDone } from "../harness/databases.ts";
import type { TestDatabaseCluster } from "../harness/rendered-databases.ts";
import { Site } from "../harness/site.ts";

export const DATABASES = [0, 1];
export const WITNESS = 2;

/**
 * Registers the engine-independent tests for two databases and a witness.
 *
 * @param createCluster returns a cluster that uses {@link WITH_WITNESS} and is not yet bootstrapped
 * @returns helpers for further tests on the same servers
 */
export function registerWitnessTests(engine: string, createCluster: (site: Site) => TestDatabaseCluster) {
  let site: Site;
  let cluster: TestDatabaseCluster;
  const { services, witness, quorumRecovery: recovery } = getDatabaseEngine({ engine });
  const faults = databaseFaults(() => cluster, services.join(" "));
  const { on, powerOff, powerOn, cut, uncut, common, lostBy, losesNothing } = faults;
  const keepsWrites = async (t: TestContext, action: Parameters<typeof countLostWrites>[3]): Promise<void> => {
    const lost = await countLostWrites(t, engine, cluster.runAsClient, action);
    assert.equal(lost, 0);
  };
  const push = async (indexes: number[]): Promise<void> => {
    for (const at of indexes) assertDone(await cluster.push(at));
  };
  const decommissionWitness = () => cluster.servers[WITNESS]!.run("/opt/ha-cluster/farewell.sh witness");

  before(async () => {
    site = Site.open();
    cluster = createCluster(site);
    cluster.otherKeys = WITH_QUORUM_RISK;
    await cluster.bootstrap(DATABASES);
    await cluster.waitForWriter(DATABASES);
  });
  after(() => site.close());

  const waitUntilNotWritable = (at: number) =>
    until(
      "the node to stop accepting writes",
      () => on(at, `/opt/ha-cluster/${recovery.script} look`),
      (output) => output.startsWith("has "),
      { seconds: 60, intervalMs: 500 },
    );

  test("without a witness, a partition stops writes on both nodes until it heals, and recovery is refused", async (t) => {
    await keepsWrites(t, async () => {
      await cut(0, cluster.address(1));
      try {
        await Promise.all(DATABASES.map(waitUntilNotWritable));
        await assert.rejects(cluster.recover(), /Nothing was changed/);
        await Promise.all(DATABASES.map(waitUntilNotWritable));
      } finally {
        await uncut(0);
      }
      await cluster.waitForWriter(DATABASES);
    });
  });

  test("without a witness, manual recovery continues without the lost writer, and its replacement joins", async (t) => {
    const lost = await cluster.waitForWriter(DATABASES);
    await keepsWrites(t, async (writes) => {
      powerOff(lost);
      await waitUntilNotWritable(1 - lost);
      await cluster.recover(lost);
      await writes();
      await cluster.createServer(lost);
      await push([lost]);
      await cluster.waitForWriter(DATABASES);
    });
  });

  test("adding a witness restarts neither database", async (t) => {
    const readPids = () =>
      Promise.all(DATABASES.map((at) => on(at, `systemctl show -p MainPID ${services.join(" ")}`)));
    const first = await readPids();
    cluster.otherKeys = WITH_WITNESS;
    await cluster.createServer(WITNESS);
    await keepsWrites(t, () => push(ALL_NODES));
    await cluster.waitForWriter();
    assert.deepEqual(await readPids(), first);
    for (const at of ALL_NODES) assert.match((await cluster.push(at)).text, /^\w+ files: nothing to change/);
  });

  const powerLoss = common["the writer loses its power"]!;
  losesNothing({
    "the writer loses its power": powerLoss,
    "the standby database loses power": {
      ...powerLoss,
      selectTarget: async () => 1 - (await cluster.waitForWriter()),
    },
  });

  const singleRunFaults: Record<string, DatabaseFault> = {
    ...Object.fromEntries(
      ["the writer hands over", "the writer is partitioned from its peers only", "all lose their power"].map((name) => [
        name,
        common[name]!,
      ]),
    ),
    "the witness loses power": { ...powerLoss, selectTarget: () => Promise.resolve(WITNESS) },
    "the databases are partitioned from each other, but both reach the witness": {
      inject: (at) => cut(at, cluster.address(1 - at)),
      heal: uncut,
    },
    "both databases lose power while the witness keeps running": {
      inject: () => (powerOff(...DATABASES), powerOn(...DATABASES)),
    },
    "all servers lose power, and the witness stays down": {
      inject: () => (powerOff(...ALL_NODES), powerOn(...DATABASES)),
      heal: () => powerOn(WITNESS),
    },
    "the writer and the witness lose power together": {
      inject: (at) => (powerOff(at, WITNESS), powerOn(at, WITNESS)),
    },
    "both databases are stopped in turn and rebooted": {
      inject: async (at) => {
        for (const each of [at, 1 - at]) await on(each, `systemctl stop ${services.join(" ")}`);
        powerOff(...DATABASES);
        await powerOn(...DATABASES);
      },
    },
    "the witness is recreated": {
      inject: async () => {
        powerOff(WITNESS);
        await cluster.createServer(WITNESS);
        await push([WITNESS]);
      },
    },
  };
  for (const [name, fault] of Object.entries(singleRunFaults))
    test(`no write is lost when ${name}`, async (t) => assert.equal(await lostBy(t, fault), 0));

  test("while one database is down, the witness refuses to be decommissioned, and rejoins after a crash", async (t) => {
    const away = await cluster.waitForWriter();
    await keepsWrites(t, async (writes) => {
      powerOff(away);
      await cluster.waitForWriter([1 - away, WITNESS]);
      assert.match((await decommissionWitness()).stderr, /Cannot stop this witness, because [^]*Repair \S+ first/);
      await on(WITNESS, `systemctl kill -s KILL ${witness.service}`);
      await cluster.waitForWriter([1 - away, WITNESS]);
      await writes();
      await powerOn(away);
      await cluster.waitForWriter();
    });
  });

  /** Makes one database miss some writes, then leaves only that database running. Returns its index. */
  async function leaveOnlyStaleDatabase(writes: () => Promise<void>): Promise<number> {
    const stale = await cluster.waitForWriter();
    powerOff(stale);
    await cluster.waitForWriter([1 - stale, WITNESS]);
    await writes();
    powerOff(1 - stale);
    await powerOn(stale);
    const waitReason = /the seqno of .+ is unknown|not the healthiest node/;
    const output = () => on(stale, `journalctl -b -o cat -u ${services[0]!} | tail -n 8`);
    await until("the stale database to log why it is waiting", output, (text) => waitReason.test(text), {
      seconds: 120,
      intervalMs: 1000,
    });
    assert.match(await on(stale, `/opt/ha-cluster/${recovery.script} look`), /^has /);
    return stale;
  }

  test("a database that missed writes does not become the writer with the witness's vote", async (t) => {
    await keepsWrites(t, async (writes) => {
      await powerOn(1 - (await leaveOnlyStaleDatabase(writes)));
      await cluster.waitForWriter();
    });
  });

  test("manual recovery promotes a stale database, and loses the writes that it missed", async (t) => {
    const lost = await countLostWrites(t, engine, cluster.runAsClient, async (writes) => {
      const stale = await leaveOnlyStaleDatabase(writes);
      await cluster.recover(1 - stale);
      await cluster.waitForWriter([stale, WITNESS]);
      await cluster.createServer(1 - stale);
      await push([1 - stale]);
      await cluster.waitForWriter();
    });
    assert.ok(lost > 0);
  });

  test("the writer can hand over after the witness is decommissioned, and a push adds the witness again", async (t) => {
    await keepsWrites(t, async (writes) => {
      assertDone(await decommissionWitness());
      assert.match((await cluster.servers[WITNESS]!.patch("witness", "serves")).stderr, /is not running/);
      cluster.otherKeys = WITH_QUORUM_RISK;
      await push(DATABASES);
      const writer = await cluster.waitForWriter(DATABASES);
      await on(writer, "/opt/ha-cluster/farewell.sh database");
      await writes();
      cluster.otherKeys = WITH_WITNESS;
      await push([writer, 1 - writer, WITNESS]);
      await cluster.waitForWriter();
    });
  });

  return { ...faults, cluster: () => cluster, keepsWrites, push, waitUntilNotWritable };
}
