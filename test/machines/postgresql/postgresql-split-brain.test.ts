import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../clients/process/poll.ts";
import { TLS_FOLDER } from "../../../core/tiers/database/postgresql/postgresqlFiles.ts";
import { FAULT_ROUNDS } from "../../support/faultRounds.ts";
import { type AcknowledgedWrite, findLostWrites, findSplitBrainWrites } from "../../support/split-brain/checker.ts";
import { chooseFaults, type Fault } from "../../support/split-brain/faults.ts";
import { ALL_NODES, otherNodes } from "../harness/database-faults.ts";
import { PostgresCluster } from "../harness/postgresql.ts";
import { Site } from "../harness/site.ts";

const FIRST_SEED = Number(process.env["HA_CLUSTER_FAULT_SEED"] ?? 1);
const WORKLOAD = readFileSync(new URL("../../support/split-brain/workload.py", import.meta.url));

let site: Site;
let cluster: PostgresCluster;
let primary: number;

before(async () => {
  site = Site.open();
  cluster = await PostgresCluster.build(site);
  assert.equal(await cluster.query("CREATE TABLE writes (id bigint)"), "");
  await cluster.balancer.run("cat >/run/workload.py", WORKLOAD.toString());
  primary = await cluster.waitForWriter();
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
async function inject(fault: Fault, table: string): Promise<() => Promise<unknown>> {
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

/** Waits until a standby's etcd has a leader key that matches `pattern`, or until the key would have expired. */
async function watchLeaderKey(standby: number, pattern: string): Promise<string> {
  const url = `https://${cluster.address(standby)}:2379/v2/keys/service/${cluster.plan.database!.name}/leader`;
  const curl = `curl -sN -m 1 --rate 10/s --cacert ${TLS_FOLDER}/ca.pem --cert ${TLS_FOLDER}/node.pem`;
  const script = `grep -m 1 -E '${pattern}' <(exec timeout 24 ${curl} '${url}?[1-999]'); kill $!`;
  return (await cluster.servers[standby]!.run("bash", script)).stdout;
}

const matchKeyOf = (at: number): string =>
  `"value":"${cluster.plan.database!.nodes.find(({ address }) => address === cluster.address(at))!.name}"`;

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
    await waitForWrites();
    primary = await cluster.waitForWriter();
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
  const [loser, winner] = otherNodes(primary) as [number, number];
  // Nothing is written until the election is over, so the positions are equal. The loser cannot see the result.
  await cluster.signal(primary, "patroni", "STOP");
  const reconnect = await dropPackets(loser, "election", { output: "meta skuid postgres tcp dport 2379" });
  await until("an election", () => watchLeaderKey(winner, matchKeyOf(winner)), Boolean, { seconds: 120 });
  const history = await recordWrites(async () => {
    await sleep(4000);
    await reconnect();
    await cluster.waitForWriter(otherNodes(primary));
    await cluster.signal(primary, "patroni", "CONT");
  });
  await assertConsistent(history);
});

for (let seed = FIRST_SEED; seed < FIRST_SEED + FAULT_ROUNDS; seed++)
  test(`no acknowledged write is lost, and two servers never both acknowledge (seed ${seed})`, async (t) => {
    const { first, others } = await chooseFaults(seed);
    t.diagnostic(JSON.stringify({ first, others }));
    const history = await recordWrites(async () => {
      const standbys = otherNodes(primary);
      const healFirst = await inject(first.fault, "first");
      const lostKey = ['"errorCode":100', ...standbys.map(matchKeyOf)].join("|");
      const election = first.waitsForElection && Promise.race(standbys.map((at) => watchLeaderKey(at, lostKey)));
      const endFirst = async () => {
        await election;
        await sleep(first.lasts);
        await healFirst();
      };
      await Promise.all([
        endFirst(),
        ...others.map(async ({ fault, waitsForElection, startsAfter, lasts }, index) => {
          if (waitsForElection) await election;
          await sleep(startsAfter);
          const heal = await inject(fault, `other${index}`);
          await sleep(lasts);
          await heal();
        }),
      ]);
    });
    const count = (key: "server" | "timeline") => new Set(history.map((write) => write[key])).size;
    t.diagnostic(`${history.length} writes on ${count("server")} servers and ${count("timeline")} timelines`);
    await assertConsistent(history);
  });
