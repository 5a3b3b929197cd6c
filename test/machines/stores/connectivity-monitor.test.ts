import assert from "node:assert/strict";
import { after, afterEach, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { CONNECTIVITY_MONITOR } from "../../../core/tiers/elected/elected.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { assertDone } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { RedisCluster } from "../harness/redis.ts";
import { runSyncOrThrow } from "../harness/shell.ts";
import { Site } from "../harness/site.ts";

/*
 * Tests when the connectivity monitor makes a writer step down. They use Redis because it is the fastest.
 * The fault tests of each other engine check that its writer steps down too.
 */

const { unit } = CONNECTIVITY_MONITOR;

let site: Site;
let redis: RedisCluster;

before(async () => {
  site = Site.open();
  redis = await RedisCluster.build(site, { downAfter: 3000 });
});
afterEach(() => healPartitions());
after(() => site.close());

const balancer = (): string => redis.planned.loadBalancers.at(-1)!.internal;
const partitionFrom = (server: Machine, from = balancer()) => server.output(`ip route add blackhole ${from}`);
const healPartitions = () => Promise.all(redis.servers.map((each) => each.output("ip route flush type blackhole")));
const pids = () => Promise.all(redis.servers.map((each) => each.output("systemctl show -p MainPID redis-server")));

/** Returns the three servers, with the writer first. */
async function servers(): Promise<[Machine, Machine, Machine]> {
  const at = await redis.waitForWriter();
  return [redis.servers[at]!, ...redis.servers.toSpliced(at, 1)] as [Machine, Machine, Machine];
}

/** Returns a function that waits until the monitor's log, from now on, matches a pattern. */
async function watchMonitorLog(server: Machine): Promise<(words: RegExp) => Promise<unknown>> {
  const since = await server.output("date +%s.%6N");
  const said = () => server.output(`journalctl -q -o cat -u ${unit} --since @${since}`);
  return (words) => until(String(words), said, (text) => words.test(text), { seconds: 40 });
}

/** Waits for about 25 ping rounds; the monitor acts after 15. Each round is one voluntary context switch. */
async function waitForPingRounds(server: Machine): Promise<void> {
  const status = `/proc/$(systemctl show -p MainPID --value ${unit})/status`;
  const count = async () => Number(await server.output(`awk '/^voluntary_ctxt/ { print $2 }' ${status}`));
  const first = await count();
  await until("25 ping rounds of the monitor", count, (now) => now > first + 25, { seconds: 60 });
}

async function assertNoFailover(meanwhile: (...all: [Machine, Machine, Machine]) => Promise<unknown>): Promise<void> {
  const [all, running] = [await servers(), await pids()];
  await meanwhile(...all);
  await waitForPingRounds(all[0]);
  await healPartitions();
  assert.equal(redis.servers[await redis.waitForWriter()], all[0]);
  assert.deepEqual(await pids(), running);
}

test("the writer does not step down if a replica is also partitioned from the load balancer", () =>
  assertNoFailover(async (writer, other) => {
    await partitionFrom(other);
    await partitionFrom(writer);
    await waitForPingRounds(writer);
    await writer.output("ip route flush type blackhole");
  }));

test("the writer does not step down while no load balancer holds the VIP", () =>
  assertNoFailover(async (writer) => {
    const vip = (how: string) => redis.balancer.output(`ip address ${how} ${redis.planned.internal.vip}/32 dev eth0`);
    await vip("del");
    await Promise.all(redis.servers.map((each) => each.output("ip neighbour flush all")));
    await waitForPingRounds(writer).finally(() => vip("add"));
  }));

test("the writer does not step down if only its monitor was paused", () =>
  assertNoFailover(async (writer, other) => {
    await writer.output(`systemctl kill -s STOP ${unit}`);
    await waitForPingRounds(other).finally(() => writer.output(`systemctl kill -s CONT ${unit}`));
  }));

test("a replica logs the start and the end of a partition from the load balancer", () =>
  assertNoFailover(async (_, other) => {
    const waitForLog = await watchMonitorLog(other);
    await partitionFrom(other);
    await waitForLog(/but its peers can/);
    await healPartitions();
    await waitForLog(/reaches the load balancer again/);
  }));

for (const [what, whose, begin, end, words] of [
  [
    "a push is running",
    0,
    "systemd-run -u push flock /var/lib/ha-cluster/lock sleep inf",
    "stop push",
    /Cannot hand over the writer role while a push/,
  ],
  ["a peer is unhealthy", 1, "systemctl stop redis-sentinel", "start redis-sentinel", /while a peer is unhealthy/],
] as const)
  test(`a partitioned writer waits while ${what}, and then hands over`, async (t) => {
    const all = await servers();
    const waitForLog = await watchMonitorLog(all[0]);
    const lost = await countLostWrites(t, "redis", redis.runAsClient, async () => {
      await all[whose].output(begin);
      await partitionFrom(all[0]);
      await waitForLog(words).finally(() => all[whose].output(`systemctl ${end}`));
      await waitForLog(/is the writer now/);
    });
    assert.equal(lost, 0);
    assert.notEqual(redis.servers[await redis.waitForWriter()], all[0]);
  });

test("a writer that cannot reach a standby load balancer hands over only when that load balancer takes the VIP", async (t) => {
  const { loadBalancers, internal } = redis.planned;
  const next = site.addNamespace("lb2", ["internal"]);
  const vip = async (here: string, there: string, told: Machine[]): Promise<void> => {
    await redis.balancer.output(`ip address ${here} ${internal.vip}/32 dev eth0`);
    runSyncOrThrow("ip", "-n", next, "address", there, `${internal.vip}/32`, "dev", "eth0");
    for (const each of told) await each.output(`ip neighbour flush ${internal.vip}`);
  };
  runSyncOrThrow("ip", "-n", next, "address", "add", `${loadBalancers[0]!.internal}/26`, "dev", "eth0");
  await assertNoFailover((writer) => partitionFrom(writer, loadBalancers[0]!.internal));

  const [writer, ...others] = await servers();
  const waitForLog = await watchMonitorLog(writer);
  // A permanent ARP entry keeps the writer from learning that the VIP has moved.
  await writer.output(`ip neighbour change ${internal.vip} dev eth0 nud permanent`);
  await partitionFrom(writer, loadBalancers[0]!.internal);
  t.after(async () => {
    await vip("add", "del", others);
    await writer.output(`ip neighbour del ${internal.vip} dev eth0`);
  });
  await vip("del", "add", others);
  await waitForLog(/is the writer now/);
});

test("a push starts a stopped monitor, and the monitor restarts when its script is replaced", () =>
  assertNoFailover(async (writer) => {
    const pid = () => writer.output(`systemctl show -p MainPID --value ${unit}`);
    await writer.output(`systemctl stop ${unit}`);
    assert.match(assertDone(await redis.push(redis.servers.indexOf(writer))).stdout, /configuration reapplied/);
    await waitForPingRounds(writer);
    const first = await pid();
    await writer.output("cd /opt/ha-cluster && cp -a elected-watch.pl new && mv new elected-watch.pl");
    await until("a new monitor process", pid, (now) => now !== first && now !== "0");
  }));

test("in a two-node store, a partitioned writer hands over to the other node", async (t) => {
  await redis.shrinkToTwoDatacenters();
  const [writer] = await servers();
  assert.equal(await countLostWrites(t, "redis", redis.runAsClient, () => partitionFrom(writer)), 0);
  assert.notEqual(redis.servers[await redis.waitForWriter()], writer);
});
