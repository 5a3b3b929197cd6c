import assert from "node:assert/strict";
import { test } from "node:test";
import { exportStackState } from "../../../clients/pulumi/stack.ts";
import { readInventory } from "../../../commands/recover/inventory.ts";
import { describeStep } from "../harness/journey.ts";
import { componentProject as project } from "../harness/memberProject.ts";
import {
  appShell,
  askRedis,
  deployArguments,
  postgresqlJourney,
  readUrls,
  withoutFailedWrites,
} from "./postgresqlJourney.ts";

describeStep(import.meta.filename, "operating a routed cluster", postgresqlJourney, () => {
  test("`recover run` rebuilds a lost state, and keeps every server and address", async () => {
    const session = await project.lab.openSession();
    const listServerIds = async () => new Set((await readInventory(session)).servers.map(({ id }) => id));
    const [ids, urls] = [await listServerIds(), await readUrls()];
    await project.erasePulumiState();
    await project.runCli("recover", "run");
    await project.stack.up();
    assert.deepEqual([await listServerIds(), await readUrls()], [ids, urls]);
  });

  test("a load balancer keeps its floating IP when it is replaced, and no request fails", async (t) => {
    const readAddresses = async () =>
      (await project.lab.queryOpenStack<Record<string, string>[]>("floating", "ip", "list"))
        .map((each) => `${each["Floating IP Address"]!} ${each["Fixed IP Address"]!}`)
        .sort();
    const addresses = await readAddresses();
    await withoutFailedWrites(t, () => project.runCli("replace", "lb-dc2", "--yes"));
    assert.deepEqual(await readAddresses(), addresses);
  });

  test("rotating the passwords fails no request, and PostgreSQL and Redis refuse the old ones", async (t) => {
    const variables = await appShell()("echo $DATABASE_USER $DATABASE_PASSWORD $REDIS_PASSWORD");
    const [user, password, redisPassword] = variables.split(" ") as [string, string, string];
    assert.equal(await askRedis("SET first kept"), "OK");
    await withoutFailedWrites(t, () => deployArguments({ secretVersions: { databasePassword: 2 } }));

    const psql = `PGPASSWORD=${password} psql -Xw -h $DATABASE_HOST -U ${user} app -c '' 2>&1 || :`;
    assert.match(await appShell()(psql), /authentication failed/);
    assert.match(await askRedis("GET first", redisPassword), /WRONGPASS/);
    assert.equal(await askRedis("GET first"), "kept");
    const state = await exportStackState(project.stack);
    for (const secret of (await appShell()("echo $DATABASE_PASSWORD $REDIS_PASSWORD")).split(" "))
      assert.ok(!state.includes(secret));
  });
});
