import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { checkClusterHealth } from "../../../commands/drill/health.ts";
import { appShellIn } from "../harness/application.ts";
import { Fleet } from "../../../clients/ssh/fleet.ts";
import { assertPeerPortsClosed, readStorePasswords, upWithoutLeaks } from "../harness/storeAccess.ts";
import { drillWriter } from "../harness/runDrill.ts";
import { snapshotServers } from "../harness/deployedResources.ts";
import { runCliOrFail, INTERNAL_VIP, lab, openTestStack, stackFile, runCli } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { Verifier } from "../harness/verifier.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";

describe("Redis in a running cluster", () => {
  const folder = temporaryFolder();
  const file = stackFile().set("stores", { redis: {} }).set("appServers.app.uses", ["redis"]);
  const opened = () => openTestStack(file, folder.path);
  const up = async (...options: string[]) => (await opened()).up(options);
  const asApplication = appShellIn("dc1");
  const queryRedis = async (words: string, password = "$REDIS_PASSWORD"): Promise<string> =>
    (await asApplication(`REDISCLI_AUTH=${password} redis-cli -h $REDIS_HOST -p $REDIS_PORT ${words} 2>&1`)).trim();
  const haCluster = async (name: string, ...words: string[]) => runCliOrFail(name, await opened(), ...words);
  before(() => ensureDeployed(stackFile(), folder.path));
  after(() => folder.remove());

  test("adding Redis fails no request; it is healthy and reachable only through the internal VIP", async (t) => {
    await withoutFailedRequests(t, async () => upWithoutLeaks(await opened(), () => readStorePasswords("redis")));
    assert.equal(await queryRedis("SET first kept"), "OK");
    await assertPeerPortsClosed("redis");
    await new Verifier(await opened()).waitUntilClean();
    const fleet = await Fleet.open(await opened());
    t.after(() => fleet.close());
    assert.deepEqual((await checkClusterHealth(fleet, [{ address: INTERNAL_VIP, kind: "internal" }])).problems, []);
  });

  test("in a drill, writes resume while the writer is partitioned, and no test data remains", async (t) => {
    await drillWriter(t, await opened(), "redis");
    assert.equal(await queryRedis("EXISTS first ha_cluster_drill"), "1");
  });

  test("the Redis password rotates with the database password", async (t) => {
    const old = (await asApplication("echo $REDIS_PASSWORD")).trim();
    file.set("secretVersions", { databasePassword: 2 });
    await withoutFailedRequests(t, () => up());
    assert.equal(await queryRedis("GET first"), "kept");
    assert.match(await queryRedis("GET first", old), /WRONGPASS/);
    assert.ok(!(await (await opened()).runOrThrow(["stack", "export", "--stack", "test"])).includes(old));
    await up("--expect-no-changes");
  });

  test("replacing the server that bootstrapped Redis loses no write", async (t) => {
    assert.equal(await countLostWrites(t, "redis", asApplication, () => haCluster("replace", "--yes", "redis-dc3")), 0);
    assert.equal(await queryRedis("GET first"), "kept");
  });

  test("`verify --repair` starts a stopped Sentinel before it restarts another server", async () => {
    await lab.sshOrThrow("test-redis-dc3", "touch /etc/systemd/system/redis-sentinel.service");
    await lab.sshOrThrow("test-redis-dc2", "systemctl stop redis-sentinel");
    const { code, stdout } = await runCli("verify", await opened(), "--repair");
    assert.match(stdout, /Sentinel does not answer/);
    assert.match(stdout, /test-redis-dc3[^]*redis-sentinel\.service/);
    assert.equal(code, 0, stdout);
  });

  test("removing Redis requires `mayDelete` and fails no request", async (t) => {
    file.delete("appServers.app.uses");
    await withoutFailedRequests(t, () => up());
    file.delete("stores");
    await assert.rejects(up(), /would be deleted with all its data/);
    file.set("mayDelete", ["redis"]);
    await withoutFailedRequests(t, () => up());
    assert.equal((await snapshotServers()).size, 9);
  });
});
