import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../clients/process/poll.ts";
import { FAULT_ROUNDS } from "../../support/faultRounds.ts";
import { type AcknowledgedWrite, findLostWrites, findSplitBrainWrites } from "../../support/split-brain/checker.ts";
import { chooseFaults, type TimedFault } from "../../support/split-brain/faults.ts";
import { ALL_NODES, otherNodes } from "../harness/database-faults.ts";
import { PostgresCluster } from "../harness/postgresql.ts";
import { Site } from "../harness/site.ts";

const FIRST_SEED = Number(process.env["HA_CLUSTER_FAULT_SEED"] ?? 1);
const WORKLOAD = readFileSync(new URL("../../support/split-brain/workload.py", import.meta.url));

let site: Site;
let cluster: PostgresCluster;

before(async () => {
  site = Site.open();
  cluster = await PostgresCluster.build(site);
  assert.equal(await cluster.query("CREATE TABLE writes (id bigint)"), "");
  await cluster.balancer.run("cat >/run/workload.py", WORKLOAD.toString());
});
after(() => site.close());

const on = (at: number, script: string): Promise<string> => cluster.servers[at]!.output(script);

/** Drops the packets that a server receives and sends, as far as they match these nftables expressions. */
async function dropPackets(at: number, table: string, rules: { input?: string; output?: string }) {
  const chains = Object.entries(rules).map(
    ([hook, rule]) => `chain ${hook} { type filter hook ${hook} priority -1; ${rule} drop; };`,
  );
  await on(at, `nft 'table inet ${table} { ${chains.join(" ")} }'`);
  return () => on(at, `nft delete table inet ${table}`);
}

/** Injects a fault, and returns the function that ends it. Clients reach every server that is not frozen. */
async function inject(fault: TimedFault["fault"], primary: number, table: string): Promise<() => Promise<unknown>> {
  const at = (primary + (fault.kind === "cut link" ? fault.link.to : fault.server)) % 3;
  const others = fault.kind === "cut link" ? [(primary + fault.link.from) % 3] : otherNodes(at);
  const addresses = `{ ${others.map((each) => cluster.address(each)).join()} }`;
  const [input, output] = [`ip saddr ${addresses}`, `ip daddr ${addresses}`];
  switch (fault.kind) {
    case "freeze server": {
      const reconnect = await dropPackets(at, table, { input: "", output: "" });
      await on(at, "systemctl kill -s STOP patroni etcd ha-cluster-failover || :");
      return () => on(at, "systemctl kill -s CONT patroni etcd ha-cluster-failover || :").then(reconnect);
    }
    case "freeze daemon":
      await cluster.signal(at, fault.daemon, "STOP");
      return () => cluster.signal(at, fault.daemon, "CONT");
    case "isolate":
      return dropPackets(at, table, { both: { input, output }, in: { input }, out: { output } }[fault.direction]);
    case "cut link":
      return dropPackets(at, table, fault.isOneWay ? { input } : { input, output });
    case "cut elections": {
      const ports = "tcp dport { 2379, 2380, 8008 }";
      return dropPackets(at, table, { input: `${input} ${ports}`, output: `${output} ${ports}` });
    }
  }
}

/** Runs the workload around `disrupt`, and returns the writes that were acknowledged. */
async function recordWrites(disrupt: () => Promise<unknown>): Promise<AcknowledgedWrite[]> {
  const addresses = ALL_NODES.map((at) => cluster.address(at)).join(" ");
  await cluster.runAsClient(
    `rm -f /run/stop; setsid python3 /run/workload.py /run/stop ${addresses} </dev/null >/run/history 2>&1 &`,
  );
  const count = async () => Number(await cluster.balancer.output("wc -l </run/history"));
  const waitForWrites = async () => {
    const before = await count();
    await until("writes to be acknowledged", count, (now) => now > before + 10, { seconds: 120, intervalMs: 500 });
  };
  try {
    await waitForWrites();
    await disrupt();
    await cluster.waitForWriter();
    await waitForWrites();
  } finally {
    await cluster.balancer.output("touch /run/stop");
  }
  const lines = (await cluster.balancer.output("cat /run/history")).split("\n");
  return lines.map((line) => JSON.parse(line) as AcknowledgedWrite);
}

async function assertConsistent(history: AcknowledgedWrite[]): Promise<void> {
  const first = Math.min(...history.map(({ id }) => id));
  const stored = (await cluster.query(`SELECT id FROM writes WHERE id >= ${first}`)).split("\n").map(Number);
  assert.deepEqual(findLostWrites(history, new Set(stored)), []);
  assert.deepEqual(findSplitBrainWrites(history), []);
}

test("no write is lost when a primary without Patroni keeps replicating to a standby that is slow to follow", async () => {
  const primary = await cluster.waitForWriter();
  const history = await recordWrites(async () => {
    await cluster.signal(primary, "patroni", "STOP");
    // The winner compares positions with the other standby through Patroni's API, while that one cannot see the result.
    const loser = otherNodes(primary)[0]!;
    const reconnect = await dropPackets(loser, "election", { output: "meta skuid postgres tcp dport 2379" });
    const readLog = () => on(otherNodes(primary)[1]!, "journalctl -q -o cat -u patroni --since -5s");
    await until("an election", readLog, (log) => /promoted self|not the healthiest/.test(log), { seconds: 120 });
    await sleep(4000);
    await reconnect();
    await cluster.waitForWriter(otherNodes(primary));
    await cluster.signal(primary, "patroni", "CONT");
  });
  await assertConsistent(history);
});

for (let seed = FIRST_SEED; seed < FIRST_SEED + FAULT_ROUNDS; seed++)
  test(`no acknowledged write is lost, and two servers never both acknowledge (seed ${seed})`, async (t) => {
    const faults = await chooseFaults(seed);
    const primary = await cluster.waitForWriter();
    t.diagnostic(JSON.stringify(faults));
    const history = await recordWrites(() =>
      Promise.all(
        faults.map(async ({ fault, startsAfter, lasts }, index) => {
          await sleep(startsAfter);
          const heal = await inject(fault, primary, `fault${index}`);
          await sleep(lasts);
          await heal();
        }),
      ),
    );
    t.diagnostic(`${history.length} writes on ${new Set(history.map(({ timeline }) => timeline)).size} timelines`);
    await assertConsistent(history);
  });
