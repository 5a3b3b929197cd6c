import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { readScript, onDemandScriptPath } from "../../../core/push/readNodeFiles.ts";
import { galera } from "../../../core/tiers/database/galera/galera.ts";
import { until } from "../../../clients/process/poll.ts";
import { ALL_NODES, databaseFaults } from "../harness/database-faults.ts";
import { replaceOrThrow } from "../harness/bundles.ts";
import { assertDone, mainPid } from "../harness/databases.ts";
import { assertNoServerMarkedDown } from "../harness/internalBalancer.ts";
import { TestDatabaseCluster } from "../harness/rendered-databases.ts";
import { Site } from "../harness/site.ts";
import { FAULT_ROUNDS } from "../../support/faultRounds.ts";

let site: Site;
let cluster: TestDatabaseCluster;
let writer: number;

before(async () => {
  site = Site.open();
  cluster = await new TestDatabaseCluster(site, "galera", { readPort: 3316 }).bootstrap();
  writer = await cluster.waitForWriter();
});
after(() => site.close());

const { on } = databaseFaults(() => cluster, "mariadb");
const readWatcherPid = (): Promise<string> => on(writer, "pgrep -f '[g]alera-watch.pl' || :");
const lines = async (script: string): Promise<string[]> => (await cluster.runAsClient(script)).split("\n");

/** Asserts that HAProxy marks no node as down during `work`. */
function assertNoNodeMarkedDown(work: () => Promise<unknown>): Promise<void> {
  return assertNoServerMarkedDown(cluster.balancer, async () => {
    await work();
    assert.equal(await cluster.waitForWriter(), writer);
  });
}

test("upgrading from a per-request to a persistent status service marks no node down, and can be reverted", async () => {
  const previousAddresses = (text: string): string =>
    [
      ["Service=galera-status@all.service\n", "Accept=yes\n"],
      ["Requires=galera-status.socket\n", ""],
      ["galera-status.sh %i\n", "galera-status.sh\nRuntimeMaxSec=10\n"],
    ].reduce((all, [now, then]) => replaceOrThrow(all, now!, then!), text);
  for (let round = 0; round < FAULT_ROUNDS; round++) {
    // On a real cluster, the watcher is older than the old unit's RuntimeMaxSec of 10 s.
    const age = () => on(writer, "ps -o etimes= -p $(pgrep -f '[g]alera-watch.pl')");
    await until("galera-watch.pl to have run for 10 s", age, (seconds) => Number(seconds) > 10);
    assertDone(await cluster.push(writer, previousAddresses));
    await until("galera-watch.pl to exit", readWatcherPid, (said) => said === "");
    await cluster.waitForWriter();
    await assertNoNodeMarkedDown(async () => assertDone(await cluster.push(writer)));
    assert.match(await readWatcherPid(), /^\d+$/);
  }
});

test("galera-watch.pl restarts without downtime when it is updated or killed", async () => {
  for (const happens of [
    "cd /opt/ha-cluster && cp -a galera-watch.pl new && mv new galera-watch.pl",
    "pkill -KILL -f '[g]alera-watch.pl'",
  ])
    await assertNoNodeMarkedDown(async () => {
      const before = await readWatcherPid();
      await on(writer, happens);
      await until("a new galera-watch.pl process", readWatcherPid, (now) => now !== "" && now !== before);
    });
});

test("idle connections to the status port do not block health checks", async () => {
  const mute = `import socket, sys
held = [socket.create_connection(("${cluster.address(writer)}", 9200), 20) for _ in range(200)]
assert all(each.recv(1) == b"" for each in held)`;
  await assertNoNodeMarkedDown(() => cluster.runAsClient(`python3 -c '${mute}'`));
});

test("a push reverts a manually changed setting without a restart", async () => {
  const before = await mainPid(cluster.servers[writer]!);
  await on(writer, "mariadb -e 'SET GLOBAL log_bin_trust_function_creators = 0'");
  assert.match(assertDone(await cluster.push(writer)).stdout, /applied the settings without a restart/);
  assert.equal(await on(writer, "mariadb -N -e 'SELECT @@log_bin_trust_function_creators'"), "1");
  assert.equal(await mainPid(cluster.servers[writer]!), before);
});

test("manual changes to the account are reported and reverted by a push, but a restore's account lock is kept", async () => {
  const findDrift = async (): Promise<string | undefined> => {
    const { stdout } = assertDone(
      await cluster.servers[0]!.run("sh -s", readScript(onDemandScriptPath("galera", "inspect.sh"))),
    );
    const pairs = stdout
      .trim()
      .split("\n")
      .map((line) => [line.split(" ")[0]!, line.split(" ").slice(1).join(" ")] as const);
    return galera.parseStatus(new Map(pairs))!.drift[0]?.found;
  };
  const logsIn = () =>
    cluster.runAsClient("MYSQL_PWD=$DATABASE_PASSWORD mariadb -N -h $DATABASE_HOST -u app app -e 'SELECT 1' 2>&1 || :");
  for (const [statement, found] of [
    ["ALTER USER app IDENTIFIED BY 'by hand'", "app has a different password"],
    ["REVOKE INSERT ON app.* FROM app", "app lacks privileges on app"],
    ["DROP USER app", "there is no user app"],
  ]) {
    await on(0, `mariadb -e "${statement!}"`);
    assert.equal(await findDrift(), found);
    assertDone(await cluster.push(0));
    assert.equal(await findDrift(), undefined);
    await until("the application to log in", logsIn, (said) => said === "1");
  }
  await on(0, "mv /opt/ha-cluster/galera.sh /root/");
  assert.equal(await findDrift(), undefined, "the inspection must still work when an installed script is missing");
  await on(0, "mv /root/galera.sh /opt/ha-cluster/");
  await on(0, "mariadb -e 'ALTER USER app ACCOUNT LOCK'");
  assert.equal(await findDrift(), undefined);
  assert.match(assertDone(await cluster.push(0)).stdout, /nothing to change/);
  await on(0, "mariadb -e 'ALTER USER app ACCOUNT UNLOCK'");
});

test("reads are spread over all synced nodes, and the writer is not the donor while another node is available", async () => {
  const ask =
    "MYSQL_PWD=$DATABASE_PASSWORD mariadb -N -h $DATABASE_HOST -P 3316 -u app -e 'SELECT @@wsrep_node_address'";
  const readers = () => lines(`for _ in 1 2 3 4 5 6; do ${ask}; done | sort -u`);
  const addresses = (places: number[]): string[] => places.map((at) => cluster.address(at)).sort();
  const gave = () => on(writer, "journalctl -q -o cat -u mariadb | grep -c 'Shifting SYNCED -> DONOR' || :");
  const before = await gave();
  assert.deepEqual(await readers(), addresses(ALL_NODES));
  for (const at of ALL_NODES.filter((each) => each !== writer)) {
    await on(at, "/opt/ha-cluster/farewell.sh database && rm /var/lib/mysql/grastate.dat");
    assert.deepEqual(await readers(), addresses(ALL_NODES.filter((each) => each !== at)));
    assertDone(await cluster.push(at));
    await cluster.waitForWriter();
  }
  assert.equal(await gave(), before);
});
