import assert from "node:assert/strict";
import { test } from "node:test";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { describeStep } from "../harness/journey.ts";
import { componentProject as project } from "../harness/memberProject.ts";
import {
  appShell,
  askRedis,
  deployArguments,
  postgresqlJourney,
  runSql,
  withoutFailedWrites,
} from "./postgresqlJourney.ts";

const REDIS_SERVERS = ["redis-dc1", "redis-dc2", "redis-dc3"];
const STATELESS_SERVERS = ["lb-dc1", "lb-dc2", "app-dc1-1", "app-dc2-1"];

const readData = async (): Promise<string[]> => [
  await runSql("SELECT count(*), md5(string_agg(kept::text, ',' ORDER BY id)) FROM kept"),
  await askRedis("HGET kept field"),
];

async function assertOnDebian13(ids: string[]): Promise<void> {
  for (const id of ids)
    assert.match(await project.lab.sshOrThrow(`shop-${id}`, "cat /etc/debian_version"), /^13\./, id);
}

describeStep(import.meta.filename, "moving from Debian 12 to 13", postgresqlJourney, () => {
  test("the documented steps for PostgreSQL and Redis keep all data, and lose no write", async (t) => {
    await runSql("CREATE TABLE kept AS SELECT id, md5(id::text) FROM generate_series(1, 50000) id");
    await askRedis("HSET kept field value");
    const data = await readData();
    assert.match(data.join(), /^50000\|.*,value$/s);
    const recreate = (mayReplace: string[]) =>
      deployArguments({
        database: { engine: "postgresql", image: "debian-13" },
        stores: { redis: { image: "debian-13" } },
        mayReplace,
      });
    await assert.rejects(recreate(["db-dc2", "db-dc1"]), /mayReplace/);

    const lost = await countLostWrites(t, "postgresql", appShell(), async (waitForWrites) => {
      await recreate(["db-dc2"]);
      t.diagnostic(await project.runCli("upgrade-database", "--yes"));
      await waitForWrites();
      const rollback = await project.tryCli("upgrade-database", "--roll-back", "--yes");
      assert.deepEqual([rollback.code, rollback.stderr.includes("--discard")], [1, true], rollback.stderr);
      const recreateOthers = () => recreate(["db-dc1", "witness-dc3", ...REDIS_SERVERS]);
      assert.equal(await countLostWrites(t, "redis", appShell(), recreateOthers), 0);
    });
    assert.equal(lost, 0);
    await assertOnDebian13(["db-dc1", "db-dc2", "witness-dc3", ...REDIS_SERVERS]);
    assert.match(await runSql("SHOW server_version"), /^17\./);
    assert.deepEqual(await readData(), data);
  });

  test("one run recreates the load balancers and application servers without a failed request", async (t) => {
    await withoutFailedWrites(t, () => deployArguments({ image: "debian-13", mayReplace: STATELESS_SERVERS }));
    await assertOnDebian13(STATELESS_SERVERS);
  });
});
