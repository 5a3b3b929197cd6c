import assert from "node:assert/strict";
import { after, describe, test } from "node:test";
import { checkClusterHealth } from "../../operations/measure/health";
import { applicationIn, loseWritersDatacenter } from "../lab/application";
import { Fleet } from "../../clients/ssh/fleet";
import { cutShort, recovered } from "../lab/interruptRun";
import { assertClosed, passwordsOfStore, upInSecret } from "../lab/storeAccess";
import { drillWriter } from "../lab/runDrill";
import { servers } from "../lab/deployedResources";
import { done, INTERNAL_VIP, lab, open, patient, stackFile, verb } from "../lab/support";
import { unnoticed } from "../lab/withoutFailedRequests";
import { Verifier } from "../lab/verifier";
import { temporaryFolder } from "../support/folder";
import { lostWrites, UNDER_WAY } from "../monitors/writes";

describe("Redis in a running cluster", () => {
  const folder = temporaryFolder();
  const file = stackFile()
    .set("stores", { redis: patient({ downAfter: 3000 }) })
    .set("appServers.app.uses", ["redis"]);
  const opened = () => open(file, folder.path);
  const up = async (...options: string[]) => (await opened()).up(options);
  const asApplication = applicationIn("dc1");
  const ask = async (words: string, password = "$REDIS_PASSWORD"): Promise<string> =>
    (await asApplication(`REDISCLI_AUTH=${password} redis-cli -h $REDIS_HOST -p $REDIS_PORT ${words} 2>&1`)).trim();
  const does = async (name: string, ...words: string[]) => done(name, await opened(), ...words);
  after(() => folder.remove());

  test("adding Redis fails no request; it is healthy and reachable only through the internal VIP", async (t) => {
    await unnoticed(t, async () => upInSecret(await opened(), () => passwordsOfStore("redis")));
    assert.equal(await ask("SET first kept"), "OK");
    await assertClosed("redis");
    await new Verifier(await opened()).clean();
    const fleet = await Fleet.open(await opened());
    t.after(() => fleet.close());
    assert.deepEqual((await checkClusterHealth(fleet, [{ address: INTERNAL_VIP, kind: "internal" }])).problems, []);
  });

  test("`verify --repair` enables a manually disabled account", async () => {
    const lock =
      "set -a; . /etc/ha-cluster/store; echo ACL SETUSER default off | /opt/ha-cluster/redis-configure.sh tell_server";
    for (const each of ["dc1", "dc2", "dc3"]) await lab.sshOrThrow(`test-redis-${each}`, lock);
    assert.match(await ask("GET first"), /WRONGPASS/);
    await does("verify", "--repair");
    assert.equal(await ask("GET first"), "kept");
  });

  test("the writer drills pass and leave no test data", async (t) => {
    await drillWriter(t, await opened(), "redis");
    assert.equal(await ask("EXISTS first ha_cluster_drill"), "1");
  });

  test("writes resume when the writer's datacenter loses power", async (t) =>
    loseWritersDatacenter(t, await opened(), "redis", UNDER_WAY));

  test("the Redis password rotates with the database password", async (t) => {
    const old = (await asApplication("echo $REDIS_PASSWORD")).trim();
    file.set("secretVersions", { databasePassword: 2 });
    await unnoticed(t, () => up());
    assert.equal(await ask("GET first"), "kept");
    assert.match(await ask("GET first", old), /WRONGPASS/);
    assert.ok(!(await (await opened()).runOrThrow(["stack", "export", "--stack", "test"])).includes(old));
    await up("--expect-no-changes");
  });

  test("replacing the server that bootstrapped Redis loses no write", async (t) => {
    assert.equal(await lostWrites(t, "redis", asApplication, () => does("replace", "--yes", "redis-dc3")), 0);
    assert.equal(await ask("GET first"), "kept");
  });

  test("`verify --repair` starts a stopped Sentinel before it restarts another server", async () => {
    await lab.sshOrThrow("test-redis-dc3", "touch /etc/systemd/system/redis-server.service");
    await lab.sshOrThrow("test-redis-dc2", "systemctl stop redis-sentinel");
    const { code, stdout } = await verb("verify", await opened(), "--repair");
    assert.match(stdout, /Sentinel does not answer/);
    assert.match(stdout, /test-redis-dc3[^]*redis-server\.service/);
    assert.equal(code, 0, stdout);
  });

  test("the next run completes an interrupted datacenter removal, and the datacenter can be added again", async () => {
    const risk = { acceptedBy: "the tests", on: "2026-12-25" };
    file.set("datacenters", { dc1: {}, dc2: {} }).set("quorumRisk", risk).set("mayDelete", ["db-dc3"]);
    const stack = await opened();
    const cut = { at: /(db|redis)-dc\d-config updated/, nth: 4, signal: "SIGKILL", whom: "engine" } as const;
    assert.notEqual((await cutShort(stack, "up", cut)) ?? 0, 0);
    await recovered(stack);
    assert.equal((await servers()).size, 12);
    await stack.up();
    assert.equal((await servers()).size, 8);
    assert.equal(await ask("GET first"), "kept");
    file.set("datacenters", { dc1: {}, dc2: {}, dc3: {} }).delete("quorumRisk").delete("mayDelete");
    await up();
    await new Verifier(await opened()).clean();
  });

  test("removing Redis requires `mayDelete` and fails no request", async (t) => {
    file.delete("appServers.app.uses").delete("secretVersions");
    await unnoticed(t, () => up());
    file.delete("stores");
    await assert.rejects(up(), /would be deleted with all its data/);
    file.set("mayDelete", ["redis"]);
    await unnoticed(t, () => up());
    assert.equal((await servers()).size, 9);
  });
});
