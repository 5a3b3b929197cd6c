import assert from "node:assert/strict";
import { after, before, describe, test, type TestContext } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { assertDone } from "../harness/databases.ts";
import { RedisCluster } from "../harness/redis.ts";
import { Site } from "../harness/site.ts";

const WRITES = [
  "SET text kept EX 86400",
  "HSET hash a 1",
  "RPUSH list a b",
  "SADD set a",
  "ZADD sorted 1.5 a",
  "XADD stream 1-1 a b",
];
const READS = [
  "GET text",
  "EXPIRETIME text",
  "HGETALL hash",
  "LRANGE list 0 -1",
  "SMEMBERS set",
  "ZSCORE sorted a",
  "XRANGE stream - +",
];

describe("upgrading Redis to Debian 13", () => {
  let site: Site;
  let redis: RedisCluster;
  let original: string[];
  const readAll = () => Promise.all(READS.map((command) => redis.runCommand(command)));

  async function recreate(t: TestContext, at: number): Promise<void> {
    const lost = await countLostWrites(t, "redis", redis.runAsClient, async (writes) => {
      await redis.servers[at]!.output("/opt/ha-cluster/farewell.sh store");
      redis.servers[at]!.powerOff();
      await writes();
      await redis.createServer(at, `store${at}new`);
      assertDone(await redis.push(at));
      await redis.waitForWriter();
    });
    assert.equal(lost, 0);
  }

  before(async () => {
    site = Site.open({ image: "debian-12" });
    redis = await RedisCluster.build(site);
    site.image = "debian-13";
    assert.equal(await redis.waitForWriter(), 0);
    for (const command of WRITES) await redis.runCommand(command);
    original = await readAll();
    assert.equal(original[0], "kept");
  });
  after(() => site.close());

  test("a new replica copies the data of an old primary", (t) => recreate(t, 1));

  test("when the old primary hands over to the new server, the old replica follows it, and writes continue", async (t) => {
    // Among equal replicas, Sentinel promotes the one with the lowest run ID, which is random at each start.
    const readRunId = (at: number) =>
      redis.servers[at]!.output(
        `REDISCLI_AUTH=none redis-cli -h ${redis.address(at)} --user check INFO server | grep ^run_id`,
      );
    await until(
      "the new replica to be preferred",
      async () => {
        if ((await readRunId(1)) < (await readRunId(2))) return true;
        for (const at of [1, 2]) await redis.servers[at]!.output("systemctl restart redis-server");
        await redis.waitForWriter();
        return false;
      },
      Boolean,
      { seconds: 180 },
    );
    // Sentinel asks the replicas for their run IDs and priorities every ten seconds.
    const replicas = `redis-cli -h ${redis.address(0)} -p 26379 SENTINEL REPLICAS writer`;
    const ids = (await Promise.all([1, 2].map(readRunId))).map((line) => line.slice("run_id:".length));
    await until(
      "Sentinel to know both replicas",
      () => redis.servers[0]!.output(replicas),
      (known) => ids.every((id) => known.includes(id)) && !/slave-priority\n0/.test(known),
    );
    await recreate(t, 0);
    assert.equal(await redis.waitForWriter(), 1);
  });

  test("after the last server is recreated, all keys are intact", async (t) => {
    await recreate(t, 2);
    assert.match(await redis.runCommand("INFO server"), /redis_version:8\./);
    assert.deepEqual(await readAll(), original);
  });
});
