import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { appShellIn } from "../harness/application.ts";
import { removeLeftovers } from "../harness/leftovers.ts";
import { cluster, lab, openTestStack, runCli, runCliOrFail, stackFile } from "../harness/support.ts";
import { Verifier } from "../harness/verifier.ts";
import { checkOutRelease } from "../upgrades/checkOutRelease.ts";
import { patchDatabases, prepareBackups } from "../upgrades/testUpgradeFrom.ts";

const RELEASE = "a8e81376";
const REDIS_SERVERS = ["redis-dc1", "redis-dc2", "redis-dc3"];

const onApp = appShellIn("dc1");
const query = (sql: string): Promise<string> =>
  onApp(`PGPASSWORD=$DATABASE_PASSWORD python3 -c '
import os, sys, psycopg2
db = psycopg2.connect(host=os.environ["DATABASE_HOST"], user=os.environ["DATABASE_USER"], dbname="app")
db.autocommit = True
cursor = db.cursor()
cursor.execute(sys.argv[1])
print(*cursor.fetchone())' "${sql}"`);
const callRedis = (call: string): Promise<string> =>
  onApp(`python3 -c '
import hashlib, os, redis
store = redis.Redis(os.environ["REDIS_HOST"], password=os.environ["REDIS_PASSWORD"])
print(hashlib.md5(repr(${call}).encode()).hexdigest())'`);
const readChecksums = async (): Promise<string[]> => [
  await query("SELECT count(*), md5(string_agg(kept::text, ',' ORDER BY id)) FROM kept"),
  await callRedis('sorted(store.hgetall("kept").items())'),
];

describe(`moving PostgreSQL and Redis, built by ${RELEASE}, to Debian 13`, () => {
  const { checkout, folder } = checkOutRelease(RELEASE);
  let file: StackFile;
  let stack: Stack;
  let original: string[];
  const recreate = async (ids: string[]) => (stack = await openTestStack(file.set("mayReplace", ids), folder)).up();

  before(async () => {
    file = stackFile(checkout)
      .set("image", "debian-12")
      .set("database", { engine: "postgresql" })
      .set("stores", { redis: { backup: true } })
      .set("appServers.app.uses", ["redis"]);
    file.set("backup", {
      ...(await prepareBackups(await openTestStack(file, folder, checkout))),
      method: "dump",
      logDays: 1,
    });
    await (await openTestStack(file, folder, checkout)).up();
    await query("CREATE TABLE kept AS SELECT id, md5(id::text), now() FROM generate_series(1, 50000) id; SELECT 1");
    await callRedis('store.hset("kept", mapping={n: n * n for n in range(5000)})');
    original = await readChecksums();
    assert.match(original[0]!, /^50000 /);
    stack = await openTestStack(file, folder);
    await stack.up();
    await patchDatabases(stack);
    file.set("database.image", "debian-13").set("stores.redis.image", "debian-13");
  });
  after(() => removeLeftovers());

  test("the documented steps keep all data, and lose no write", async (t) => {
    await assert.rejects(recreate(["db-dc3", "db-dc2"]), /list only one of them/);
    const lost = await countLostWrites(t, "postgresql", onApp, async (writes) => {
      assert.match(await recreate(["db-dc3"]), /stays empty until `ha-cluster upgrade-database`/);
      const output = await runCliOrFail("upgrade-database", stack, "--yes");
      t.diagnostic(output);
      assert.match(output, /tables and sequences match[^]*backup \w+: taken/);
      await writes();
      const refused = await runCli("upgrade-database", stack, "--roll-back", "--yes");
      assert.deepEqual([refused.code, /LOSES EVERY WRITE/.test(refused.stderr)], [1, true], refused.stderr);
      assert.equal(await countLostWrites(t, "redis", onApp, () => recreate(["db-dc2", "db-dc1", ...REDIS_SERVERS])), 0);
    });
    assert.equal(lost, 0);
    for (const name of [...cluster.databases, ...REDIS_SERVERS.map((id) => `test-${id}`)])
      assert.match(await lab.sshOrThrow(name, "cat /etc/debian_version"), /^13\./, name);
    assert.match(await query("SHOW server_version"), /^17\./);
    assert.deepEqual(await readChecksums(), original);
  });

  test("backups of both are taken and restored, and `verify` reports only the gap in the log", async (t) => {
    await runCliOrFail("backup", stack, "now");
    const checked = await runCliOrFail("backup", stack, "check");
    t.diagnostic(checked);
    assert.match(checked, /50000 rows .*kept[^]*part\(s\) replayed[^]*of redis of cluster test/);
    await until(
      "`verify` to report nothing else",
      () => new Verifier(stack).findings(),
      ({ found }) => found.every(({ what }) => what === "recovery gap"),
      { seconds: 120 },
    );
  });
});
