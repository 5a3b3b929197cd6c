import assert from "node:assert/strict";
import { after, before, test, type TestContext } from "node:test";
import { until } from "../../clients/poll";
import { engineOf } from "../../core/tiers/database/engines";
import { AT_RISK, WITH_WITNESS } from "../support/specs";
import { lostWrites } from "../monitors/writes";
import { ALL, type Fault, faultsOf } from "./harness/database-faults";
import { assertDone } from "./harness/databases";
import type { RenderedDatabases } from "./harness/rendered-databases";
import { Site } from "./harness/site";

export const DATABASES = [0, 1];
export const WITNESS = 2;

/**
 * Registers the engine-independent tests for two databases and a witness.
 *
 * @param createCluster returns a cluster that uses {@link WITH_WITNESS} and is not yet bootstrapped
 * @returns helpers for further tests on the same servers
 */
export function witnessCases(engine: string, make: (site: Site) => RenderedDatabases) {
  let site: Site;
  let cluster: RenderedDatabases;
  const { services, witness, quorumRecovery: without } = engineOf({ engine });
  const faults = faultsOf(() => cluster, services.join(" "));
  const { on, powerOff, powerOn, cut, uncut, common, lostBy, losesNothing } = faults;
  const keepsWrites = async (t: TestContext, happens: Parameters<typeof lostWrites>[3]): Promise<void> => {
    const lost = await lostWrites(t, engine, cluster.client, happens);
    assert.equal(lost, 0);
  };
  const push = async (places: number[]): Promise<void> => {
    for (const at of places) assertDone(await cluster.push(at));
  };
  const farewell = () => cluster.servers[WITNESS]!.run("/opt/ha-cluster/farewell.sh witness");

  before(async () => {
    site = Site.open();
    cluster = make(site);
    cluster.rest = AT_RISK;
    await cluster.found(DATABASES);
    await cluster.writer(DATABASES);
  });
  after(() => site.close());

  const waits = (at: number) =>
    until(
      "the node to stop accepting writes",
      () => on(at, `/opt/ha-cluster/${without.script} look`),
      (said) => said.startsWith("has "),
      { seconds: 60, every: 500 },
    );

  test("without a witness, a partition stops writes on both nodes until it heals, and recovery is refused", async (t) => {
    await keepsWrites(t, async () => {
      await cut(0, cluster.address(1));
      try {
        await Promise.all(DATABASES.map(waits));
        await assert.rejects(cluster.recover(), /Nothing was changed/);
        await Promise.all(DATABASES.map(waits));
      } finally {
        await uncut(0);
      }
      await cluster.writer(DATABASES);
    });
  });

  test("without a witness, manual recovery continues without the lost writer, and its replacement joins", async (t) => {
    const lost = await cluster.writer(DATABASES);
    await keepsWrites(t, async (writes) => {
      powerOff(lost);
      await waits(1 - lost);
      await cluster.recover(lost);
      await writes();
      await cluster.make(lost);
      await push([lost]);
      await cluster.writer(DATABASES);
    });
  });

  test("adding a witness restarts neither database", async (t) => {
    const runs = () => Promise.all(DATABASES.map((at) => on(at, `systemctl show -p MainPID ${services.join(" ")}`)));
    const first = await runs();
    cluster.rest = WITH_WITNESS;
    await cluster.make(WITNESS);
    await keepsWrites(t, () => push(ALL));
    await cluster.writer();
    assert.deepEqual(await runs(), first);
    for (const at of ALL) assert.match((await cluster.push(at)).text, /^\w+ files: nothing to change/);
  });

  const { "the writer loses its power": off, ...others } = common;
  losesNothing({
    "the writer loses its power": off!,
    "the standby database loses power": { ...off!, whom: async () => 1 - (await cluster.writer()) },
  });

  const once: Record<string, Fault> = {
    ...others,
    "the witness loses power": { ...off!, whom: () => Promise.resolve(WITNESS) },
    "the databases are partitioned from each other, but both reach the witness": {
      begin: (at) => cut(at, cluster.address(1 - at)),
      heal: uncut,
    },
    "both databases lose power while the witness keeps running": {
      begin: () => (powerOff(...DATABASES), powerOn(...DATABASES)),
    },
    "all servers lose power, and the witness stays down": {
      begin: () => (powerOff(...ALL), powerOn(...DATABASES)),
      heal: () => powerOn(WITNESS),
    },
    "the writer and the witness lose power together": {
      begin: (at) => (powerOff(at, WITNESS), powerOn(at, WITNESS)),
    },
    "both databases are stopped in turn and rebooted": {
      begin: async (at) => {
        for (const each of [at, 1 - at]) await on(each, `systemctl stop ${services.join(" ")}`);
        powerOff(...DATABASES);
        await powerOn(...DATABASES);
      },
    },
    "the witness is recreated": {
      begin: async () => {
        powerOff(WITNESS);
        await cluster.make(WITNESS);
        await push([WITNESS]);
      },
    },
  };
  for (const [name, fault] of Object.entries(once))
    test(`no write is lost when ${name}`, async (t) => assert.equal(await lostBy(t, fault), 0));

  test("while one database is down, the witness refuses to be decommissioned, and rejoins after a crash", async (t) => {
    const away = await cluster.writer();
    await keepsWrites(t, async (writes) => {
      powerOff(away);
      await cluster.writer([1 - away, WITNESS]);
      assert.match((await farewell()).stderr, /Cannot stop this witness, because [^]*Repair \S+ first/);
      await on(WITNESS, `systemctl kill -s KILL ${witness.service}`);
      await cluster.writer([1 - away, WITNESS]);
      await writes();
      await powerOn(away);
      await cluster.writer();
    });
  });

  /** Makes one database miss some writes, then leaves only that database running. Returns its index. */
  async function changePlaces(writes: () => Promise<void>): Promise<number> {
    const stale = await cluster.writer();
    powerOff(stale);
    await cluster.writer([1 - stale, WITNESS]);
    await writes();
    powerOff(1 - stale);
    await powerOn(stale);
    const why = /the seqno of .+ is unknown|not the healthiest node/;
    const said = () => on(stale, `journalctl -b -o cat -u ${services[0]!} | tail -n 8`);
    await until("the stale database to log why it is waiting", said, (text) => why.test(text), {
      seconds: 120,
      every: 1000,
    });
    assert.match(await on(stale, `/opt/ha-cluster/${without.script} look`), /^has /);
    return stale;
  }

  test("a database that missed writes does not become the writer with the witness's vote", async (t) => {
    await keepsWrites(t, async (writes) => {
      await powerOn(1 - (await changePlaces(writes)));
      await cluster.writer();
    });
  });

  test("manual recovery promotes a stale database, and loses the writes that it missed", async (t) => {
    const lost = await lostWrites(t, engine, cluster.client, async (writes) => {
      const stale = await changePlaces(writes);
      await cluster.recover(1 - stale);
      await cluster.writer([stale, WITNESS]);
      await cluster.make(1 - stale);
      await push([1 - stale]);
      await cluster.writer();
    });
    assert.ok(lost > 0);
  });

  test("the writer can hand over after the witness is decommissioned, and a push adds the witness again", async (t) => {
    await keepsWrites(t, async (writes) => {
      assertDone(await farewell());
      assert.match((await cluster.servers[WITNESS]!.patch("witness", "serves")).stderr, /is not running/);
      cluster.rest = AT_RISK;
      await push(DATABASES);
      const writer = await cluster.writer(DATABASES);
      await on(writer, "/opt/ha-cluster/farewell.sh database");
      await writes();
      cluster.rest = WITH_WITNESS;
      await push([writer, 1 - writer, WITNESS]);
      await cluster.writer();
    });
  });

  return { ...faults, cluster: () => cluster, keepsWrites, push };
}
