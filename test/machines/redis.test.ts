import assert from "node:assert/strict";
import { after, afterEach, before, test } from "node:test";
import { countLostWrites } from "../support/monitors/writes.ts";
import { assertDone } from "./harness/databases.ts";
import { RedisCluster } from "./harness/redis.ts";
import { Site } from "./harness/site.ts";
import { ALL_SERVERS, TEST_SECRETS } from "./harness/stores.ts";

let site: Site;
let redis: RedisCluster;
let writer: number;

before(async () => {
  site = Site.open();
  redis = await RedisCluster.build(site);
  writer = await redis.waitForWriter();
  assert.equal(await redis.runCommand("SET first kept"), "OK");
});
afterEach(async () => {
  writer = await redis.waitForWriter();
  assert.equal(await redis.runCommand("GET first"), "kept");
});
after(() => site.close());

test("applications cannot change the writer, internal users cannot log in through the VIP, and no password is exposed", async () => {
  assert.match(await redis.runCommand("REPLICAOF NO ONE"), /^NOPERM/);
  assert.match(await redis.runCommand("PUBLISH __sentinel__:hello me"), /^NOPERM/);
  assert.match(
    await redis.runCommand(`EVAL "return redis.call('publish', '__sentinel__:hello', 'me')" 0`),
    /^(NOPERM|ERR)/,
  );
  assert.equal(await redis.runCommand("PUBLISH news me"), "0");
  const logIn = (host: string, user: string) =>
    redis.runAsClient(
      `REDISCLI_AUTH=${TEST_SECRETS.storePassword("redis", "peers")} redis-cli -h ${host} --user ${user} GET first 2>&1 || :`,
    );
  assert.match(await logIn(redis.address(writer), "check"), /^NOPERM/);
  assert.equal(await logIn(redis.address(writer), "peer"), "kept");
  for (const user of ["check", "peer"])
    assert.match(await logIn("$REDIS_HOST", user), /closed the connection|reset by peer|I\/O error/);
  const open = await redis.servers[1]!.output(
    "journalctl -q; ps axww; runuser -u nobody -- grep -rs . /var/lib/redis /etc/*ha-cluster /var/lib/ha-cluster || :",
  );
  assert.match(open, /min-replicas-to-write/);
  for (const whose of ["clients", "peers"] as const)
    assert.ok(!open.includes(TEST_SECRETS.storePassword("redis", whose)));
  assert.match(assertDone(await redis.push(1)).stdout, /nothing to change/);
});

test("rotating the passwords under load loses no write", async (t) => {
  await redis.acceptPasswordVersions(1, 2);
  redis.version = 2;
  const lost = await countLostWrites(t, "redis", redis.runAsClient, async () => {
    for (const at of ALL_SERVERS) await redis.pushSecrets(at);
    assert.equal(await redis.runCommand("PING", 1), "PONG");
    await redis.acceptPasswordVersions();
  });
  assert.equal(lost, 0);
  assert.match(await redis.runCommand("PING", 1), /WRONGPASS/);
  assert.match(await redis.runCommand("PUBLISH __sentinel__:hello me"), /^NOPERM/);
  assert.equal(await redis.runCommand("PUBLISH news me"), "0");
});

test("a server whose memory is nearly full causes a warning", async () => {
  const replica = redis.servers[(writer + 1) % 3]!;
  assert.equal(await replica.output("/opt/ha-cluster/store-warnings.sh"), "");
  await redis.runAdminCommand(replica, "CONFIG SET maxmemory 1mb");
  assert.match(
    await replica.output("/opt/ha-cluster/store-warnings.sh"),
    /^Redis memory usage is .* of 1.00M, .* => .*larger stores.redis.flavor/,
  );
  await redis.runAdminCommand(replica, "CONFIG SET maxmemory 100mb");
});

test("a server refuses to stop while a peer is down, and a push restarts that peer", async () => {
  const other = (writer + 1) % 3;
  await redis.servers[other]!.output("systemctl stop redis-sentinel");
  const { code, stderr } = await redis.servers[writer]!.run("/opt/ha-cluster/farewell.sh store");
  assert.equal(code, 1);
  assert.match(stderr, /while a peer is unhealthy:\n.*: Sentinel does not answer/);
  assert.match(assertDone(await redis.push(other)).stdout, /configuration reapplied/);
});

test("changing a setting restarts the servers one at a time, and loses no write", async (t) => {
  redis.keys = { cache: true };
  const lost = await countLostWrites(t, "redis", redis.runAsClient, async () => {
    assert.match(assertDone(await redis.push(writer)).stdout, /is the writer now/);
    for (const at of ALL_SERVERS) assertDone(await redis.push(at));
  });
  assert.equal(lost, 0);
  assert.match(await redis.runCommand("INFO memory"), /maxmemory:[1-9][^]*maxmemory_policy:allkeys-lru/);
});

test("an empty replacement for the writer copies the existing data, even if it is permitted to bootstrap", async () => {
  redis.servers[writer]!.powerOff();
  const fresh = await redis.createServer(writer, "store-new");
  await fresh.output("/opt/ha-cluster/store-founding.sh");
  assertDone(await redis.push(writer));
  assert.match(await fresh.output("cat /var/lib/redis/redis.conf"), /^replicaof .*\nreplica-priority 100$/m);
});
