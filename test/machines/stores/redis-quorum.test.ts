import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { MAX_WRITES_IN_FLIGHT } from "../../support/monitors/writes.ts";
import { assertDone } from "../harness/databases.ts";
import { RedisCluster } from "../harness/redis.ts";
import { Site } from "../harness/site.ts";
import { storeFaults } from "../harness/store-faults.ts";

let site: Site;
let redis: RedisCluster;

before(async () => {
  site = Site.open();
  redis = await RedisCluster.build(site, { downAfter: 3000 });
  await redis.waitForWriter();
  assert.equal(await redis.runCommand("SET first kept"), "OK");
});
after(() => site.close());

const warnings = (at: number): Promise<string> => redis.servers[at]!.output("/opt/ha-cluster/store-warnings.sh");

test("Sentinels that cannot reach each other cause a warning, even though all servers are healthy", async () => {
  const rule = (what: string) =>
    redis.servers[0]!.output(`ip rule ${what} to ${redis.address(1)} ipproto tcp dport 26379 blackhole`);
  assert.equal(await warnings(0), "");
  await rule("add");
  const said = await until("a warning", () => warnings(0), Boolean);
  assert.match(said, new RegExp(`^Sentinel cannot reach the Sentinel on ${redis.address(1)}, .* => .*$`));
  assert.equal(await warnings(2), "");
  await rule("del");
  await until(
    "the warning to clear",
    () => warnings(0),
    (now) => now === "",
  );
});

test("during a handover, the writer starts the Sentinel failover itself", async () => {
  const at = await redis.waitForWriter();
  await redis.servers[at]!.output("/opt/ha-cluster/farewell.sh store");
  assertDone(await redis.push(at));
  assert.notEqual(await redis.waitForWriter(), at);
  assert.match(await redis.servers[at]!.output("journalctl -u redis-sentinel -o cat"), /user requested FAILOVER/);
});

test("removing a datacenter causes no warning about its Sentinel", async () => {
  await redis.shrinkToTwoDatacenters();
  await redis.waitForWriter();
  assert.equal(await warnings(0), "");
});

storeFaults(
  () => redis,
  "the writer",
  () => redis.waitForWriter(),
  MAX_WRITES_IN_FLIGHT,
).testTwoDatacenters(async () => (await redis.runCommand("GET first")) === "kept");
