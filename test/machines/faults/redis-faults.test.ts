import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { testRollingUpdates } from "../harness/updates.ts";
import { assertFlushed, COMMITS } from "../harness/disks.ts";
import { storeFaults } from "../harness/store-faults.ts";
import { countLostWrites, MAX_WRITES_IN_FLIGHT } from "../../support/monitors/writes.ts";
import { assertDone } from "../harness/databases.ts";
import { assertNewClientsWait } from "../harness/internalBalancer.ts";
import type { Machine } from "../harness/machine.ts";
import { RedisCluster } from "../harness/redis.ts";
import { Site } from "../harness/site.ts";
import { FAULT_ROUNDS } from "../../support/faultRounds.ts";

let site: Site;
let redis: RedisCluster;

before(async () => {
  site = Site.open({ hasOwnDisks: true });
  redis = await RedisCluster.build(site, { downAfter: 1000 });
});
after(() => site.close());

/** The number of writes that the client makes in the five-second loss window documented in docs/databases.md. */
const MAX_UNREPLICATED_WRITES = 500;

const { cut, uncut, testAllFaults, testFullDisk } = storeFaults(
  () => redis,
  "the writer",
  () => redis.waitForWriter(),
  MAX_WRITES_IN_FLIGHT,
);

testAllFaults({
  "has a hung disk": {
    inject: (writer) => writer.hangDisk(),
    heal: (writer) => Promise.try(() => writer.resumeDisk()),
  },
  "is partitioned from its peers but not from clients": {
    maxLostWrites: MAX_UNREPLICATED_WRITES,
    inject: async (writer) => {
      await cut(writer, "$PEERS");
      const info = () =>
        writer.output(". /etc/ha-cluster/store; REDISCLI_AUTH=none redis-cli -h $NODE --user check INFO");
      await until("the writer to notice that it has no replica", info, (said) => said.includes("good_slaves:0"));
    },
    heal: uncut,
  },
  "is demoted while it is still running and has a replica": {
    maxLostWrites: MAX_UNREPLICATED_WRITES,
    inject: async (writer) => {
      const [next, kept] = redis.servers.filter((each) => each !== writer) as [Machine, Machine];
      const sentinel = (words: string) =>
        next.output(`. /etc/ha-cluster/store; redis-cli -h $NODE -p 26379 SENTINEL ${words} writer`);
      await next.output(`ip route add blackhole ${await kept.output(". /etc/ha-cluster/store; echo $NODE")}`);
      await until(
        "Sentinel to mark the other replica as down",
        () => sentinel("REPLICAS"),
        (said) => said.includes("s_down"),
      );
      await until(
        "a failover",
        () => sentinel("FAILOVER"),
        (said) => said === "OK",
        { seconds: 30 },
      );
    },
    heal: () => Promise.all(redis.servers.map(uncut)),
  },
});

for (const [fault, inject, heal] of [
  ["loses its power", (writer: Machine) => writer.powerOff(), (writer: Machine) => writer.powerOn()],
  [
    "freezes",
    (writer: Machine) => writer.output("systemctl kill -s STOP redis-server"),
    (writer: Machine) => writer.output("systemctl kill -s CONT redis-server"),
  ],
] as const)
  test(`new clients wait while the writer ${fault}`, async () => {
    const writer = redis.servers[await redis.waitForWriter()]!;
    await inject(writer);
    const set = "REDISCLI_AUTH=$REDIS_PASSWORD redis-cli -h $REDIS_HOST SET waited yes";
    await assertNewClientsWait(redis.runAsClient, set, "OK").finally(() => heal(writer));
  });

test("after each start a Sentinel pings more often than once a second", async () => {
  for (const each of redis.servers)
    assert.match(
      await each.output(". /etc/ha-cluster/store; redis-cli -h $NODE -p 26379 SENTINEL DEBUG"),
      /^PING-PERIOD\n300$/m,
    );
});

const epochs = () =>
  Promise.all(
    redis.servers.map((each) => each.output("grep -E 'sentinel (monitor|config-epoch)' /var/lib/redis/sentinel.conf")),
  );

test("Sentinels learn of a promotion before the failover leader detects it, and all agree on the writer and epoch", async () => {
  const first = async (): Promise<string> => {
    const writer = redis.servers[await redis.waitForWriter()]!;
    const since = await writer.output("date +%s.%6N; systemctl kill -s KILL redis-server");
    await redis.waitForWriter();
    assert.equal(new Set(await epochs()).size, 1);
    const events = `journalctl -q -o short-unix -u redis-sentinel --since @${since} | grep -E '[+](promoted-slave|switch-master)' || :`;
    const said = await Promise.all(redis.servers.map((each) => each.output(events)));
    return said.filter(Boolean).sort()[0] ?? "";
  };
  // Retry, because the leader's periodic INFO occasionally detects the promotion first.
  await until("a failover that is announced early", first, (said) => /^.*switch-master/.test(said), { seconds: 90 });
});

test("a server that no failover has selected is not announced as the writer", async () => {
  const writer = await redis.waitForWriter();
  const other = (writer + 1) % 3;
  const before = await epochs();
  await redis.runAdminCommand(redis.servers[other]!, "REPLICAOF NO ONE");
  for (const each of redis.servers) {
    const done = await each.output(`set -a; . /etc/ha-cluster/store
sh -x /opt/ha-cluster/redis-notified.sh +selected-slave "slave - ${redis.address(other)} $PORT @ writer ${redis.address(writer)} $PORT" 2>&1`);
    assert.match(done, /is-master-down-by-addr/);
    assert.doesNotMatch(done, /PUBLISH/);
  }
  assert.equal(await redis.waitForWriter(), writer);
  assert.deepEqual(await epochs(), before);
});

for (const behind of [false, true])
  test(`during a handover, the writer ${behind ? "waits for a lagging replica" : "does not wait for replicas that are in sync"}`, async () => {
    const at = await redis.waitForWriter();
    if (behind) await redis.runAdminCommand(redis.servers[(at + 1) % 3]!, "CLIENT PAUSE 20000 WRITE");
    await redis.runCommand(`SET behind ${behind}`);
    const said = await redis.servers[at]!.output(`since=$(date +%s.%6N); /opt/ha-cluster/farewell.sh store
journalctl -q -o cat -u redis-server --since @$since`);
    assertDone(await redis.push(at));
    assert.notEqual(await redis.waitForWriter(), at);
    if (!behind) assert.doesNotMatch(said, /Received SIGTERM/);
    assert.equal(said.includes("Waiting for replicas"), behind, said);
    assert.equal(await redis.runCommand("GET behind"), String(behind));
  });

// redis-tools is not updated, because redis-server depends on its exact version.
testRollingUpdates(() => redis, {
  kind: "redis",
  role: "store",
  packages: ["redis-server"],
  starts: { "redis-server": 1, "redis-sentinel": 1 },
});

test("the writer flushes each write to disk", async (t) => {
  const writer = redis.servers[await redis.waitForWriter()]!;
  t.after(() => redis.runAdminCommand(writer, "CONFIG SET appendfsync always"));
  await assertFlushed(t, { machines: [writer], user: "redis", log: "appendonly" }, async (careless) => {
    if (careless) await redis.runAdminCommand(writer, "CONFIG SET appendfsync everysec");
    await redis.runCommand(`-r ${COMMITS} INCR flushed`);
  });
});

test("a connected replica that stops applying writes causes a warning", async () => {
  const replica = redis.servers[((await redis.waitForWriter()) + 1) % 3]!;
  const warnings = () => Promise.all(redis.servers.map((each) => each.output("/opt/ha-cluster/store-warnings.sh")));
  await redis.runAdminCommand(replica, "CLIENT PAUSE 60000 WRITE");
  assert.equal(await redis.runCommand("SET unapplied yes"), "OK");
  const said = await warnings().finally(() => redis.runAdminCommand(replica, "CLIENT UNPAUSE"));
  assert.match(said.splice(redis.servers.indexOf(replica), 1)[0]!, /behind the writer/);
  assert.equal([...said, ...(await warnings())].join(""), "");
});

for (const [who, step] of [
  ["a replica", 1],
  ["a former writer", 0],
] as const)
  test(`after a power failure, ${who} with stale data loses the election to an up-to-date server`, async (t) => {
    for (let round = 0; round < FAULT_ROUNDS; round++) {
      const stale = redis.servers[((await redis.waitForWriter()) + step) % 3]!;
      const lost = await countLostWrites(t, "redis", redis.runAsClient, async (writes) => {
        stale.powerOff();
        await writes();
        await writes();
        const writer = redis.servers[await redis.waitForWriter([])]!;
        const current = redis.servers.find((each) => each !== stale && each !== writer)!;
        for (const each of [writer, current]) each.powerOff();
        for (const each of [stale, current]) await each.powerOn();
        await writes().finally(() => writer.powerOn());
      });
      assert.ok(lost <= MAX_WRITES_IN_FLIGHT, `${lost} writes were lost`);
    }
  });

test("a manual change to the application's account is detected, and a push reverts it", async () => {
  const drifts = ["off", "resetpass", "-@write", "resetkeys"];
  await redis.assertAccountRepaired(
    drifts.map((each) => (server) => redis.runAdminCommand(server, `ACL SETUSER default ${each}`)),
  );
  assert.equal(await redis.runCommand("SET let in"), "OK");
});

test("the write monitor detects lost writes", async (t) => {
  assert.ok((await countLostWrites(t, "redis", redis.runAsClient, () => redis.runCommand("FLUSHALL"))) > 100);
});

test("a full sync that outlasts the push continues in the background, and the next push waits for it", async () => {
  const at = ((await redis.waitForWriter()) + 1) % 3;
  const writer = redis.servers[await redis.waitForWriter()]!;
  await redis.runCommand("<<END\n$(seq -f 'SET slow%g 1' 40)\nEND\n:");
  await redis.runAdminCommand(writer, "CONFIG SET rdb-key-save-delay 1000000");
  redis.servers[at]!.powerOff();
  const fresh = await redis.createServer(at, "store-slow");
  await fresh.output("sed -i 's/^STORE_SYNC_SECONDS=240/STORE_SYNC_SECONDS=10/' /opt/ha-cluster/role-store.sh");
  const process = (): Promise<string> => fresh.output("systemctl show -p MainPID redis-server");
  assert.match((await redis.push(at)).stderr, /not finished after[^]*still loading data/);
  const first = await process();
  assert.match((await redis.push(at)).stderr, /not in effect yet[^]*still loading data/);
  await redis.runAdminCommand(writer, "CONFIG SET rdb-key-save-delay 0");
  await redis.waitForWriter();
  assert.match(assertDone(await redis.push(at)).stdout, /redis: healthy/);
  assert.equal(await process(), first);
});

test("after two servers are permanently lost, their replacements do not bootstrap, and join once the survivor is promoted", async () => {
  const writer = await redis.waitForWriter();
  const [gone, last] = [(writer + 1) % 3, (writer + 2) % 3];
  assert.equal(await redis.runCommand("<<END\nSET last kept\nWAIT 2 5000\nEND\n:"), "OK\n2");
  for (const at of [gone, writer]) redis.servers[at]!.powerOff();
  for (const at of [gone, writer]) await redis.createServer(at, `store-new${at}`);
  assert.match((await redis.push(writer)).stderr, /found no writer to copy it from/);
  assert.match((await redis.promote(last, gone)).stderr, /may only be stopped or partitioned/);
  assertDone(await redis.promote(last, gone, writer));
  for (const at of [gone, writer]) assertDone(await redis.push(at));
  await redis.waitForWriter();
  assert.equal(await redis.runCommand("GET last"), "kept");
});

testFullDisk();
