import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, before, test, type TestContext } from "node:test";
import { INITIAL_SECRET_VERSIONS } from "../../../core/config/spec.ts";
import { readNodeFiles, readScript, onDemandScriptPath } from "../../../core/push/readNodeFiles.ts";
import { until } from "../../../clients/process/poll.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderDatabaseCertificates, renderDatabaseTlsFiles } from "../../../core/tiers/database/render/tls.ts";
import { renderAppServerFiles, renderAppServerSecretFiles } from "../../../core/tiers/app/render/server.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import type { DatabaseTlsLevel } from "../../../core/tiers/database/tls.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { bootApp, allowSampleApp } from "../harness/apps.ts";
import { ALL_NODES, databaseFaults } from "../harness/database-faults.ts";
import { countInTraffic } from "../harness/databaseObservations.ts";
import { assertDone } from "../harness/databases.ts";
import { PASSWORD, TestDatabaseCluster } from "../harness/rendered-databases.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let cluster: TestDatabaseCluster;

const derived = (databasePassword: number) =>
  new DerivedSecrets("of the tests", { ...INITIAL_SECRET_VERSIONS, databasePassword });
const { on, powerOff, powerOn } = databaseFaults(() => cluster, "mariadb");

before(async () => {
  site = Site.open();
  cluster = await new TestDatabaseCluster(site, "galera").bootstrap();
  await cluster.waitForWriter();
  for (const version of [1, 2])
    await cluster.runAsClient(`echo '${derived(version).databaseCaCertificate()}' >/ca-${version}`);
  await queryAsClient("CREATE TABLE words (word VARCHAR(64) PRIMARY KEY)");
});
after(() => site.close());

/** @param trusts version of the CA to trust; omit it to connect without TLS */
function queryAsClient(statement: string, trusts?: number): Promise<string> {
  const how = trusts === undefined ? "--skip-ssl" : `--ssl-ca=/ca-${trusts} --ssl-verify-server-cert`;
  return cluster.runAsClient(
    `MYSQL_PWD=$DATABASE_PASSWORD mariadb ${how} -h $DATABASE_HOST -u app -N app -e "${statement}" 2>&1 || :`,
  );
}

async function assertKeepsWrites(
  t: TestContext,
  trusts: number | undefined,
  happens: () => Promise<unknown>,
): Promise<void> {
  const told = trusts === undefined ? "" : `export DATABASE_CA_FILE=/ca-${trusts}\n`;
  assert.equal(await countLostWrites(t, "galera", (script) => cluster.runAsClient(told + script), happens), 0);
}

async function applyTlsStep(tls: DatabaseTlsLevel): Promise<string> {
  cluster.keys = { tls };
  let said = "";
  for (const at of ALL_NODES)
    said += assertDone(await cluster.pushSecrets(at)).stdout + assertDone(await cluster.push(at)).stdout;
  await cluster.waitForWriter();
  return said;
}

/** Counts plaintext copies of a new row in the writer's client and replication traffic. */
async function countPlaintextInWrite(trusts?: number): Promise<number> {
  const word = randomUUID();
  const writes = async () => assert.equal(await queryAsClient(`INSERT INTO words VALUES ('${word}')`, trusts), "");
  return countInTraffic(cluster, await cluster.waitForWriter(), word, writes);
}

/** Counts plaintext copies of a row in a full state transfer to a recreated server. */
async function countPlaintextInTransfer(): Promise<number> {
  const first = "mariadb -N app -e 'SELECT MIN(word) FROM words'";
  const word = await on(0, first);
  powerOff(0);
  await cluster.createServer(0);
  await cluster.waitForWriter([1, 2]);
  // Capture on the joiner, because the donor depends on which node is the writer.
  const count = await countInTraffic(cluster, 0, word, async () => assertDone(await cluster.push(0)));
  assert.equal(await on(0, first), word);
  // Nothing could empty a slow query log that the transfer had deleted.
  assert.match(await on(0, "readlink /proc/$(pidof mariadbd)/fd/*"), /slow\.log$/m);
  await cluster.waitForWriter();
  return count;
}

async function acceptCertificateVersions(...versions: number[]): Promise<void> {
  const text = renderDatabaseCertificates(cluster.plan.database!, derived(1), versions);
  for (const at of ALL_NODES) await on(at, `echo '${text}end' | /opt/ha-cluster/galera-certificates.sh`);
}

test("by default, replication and state transfers are encrypted, and clients are not offered the certificate", async () => {
  assert.deepEqual([await countPlaintextInWrite(), await countPlaintextInTransfer()], [1, 0]);
  assert.match(await queryAsClient("SELECT 1", 1), /TLS\/SSL error/);
});

test("a node refuses to skip a step of database.tls", async () => {
  cluster.keys = { tls: "used" };
  assert.match((await cluster.push(0)).stderr, /is at `database.tls: none`, which can change by only one step/);
});

test("tls: offered loses no writes, and makes TLS optional for clients", async (t) => {
  await assertKeepsWrites(t, undefined, () => applyTlsStep("offered"));
  assert.deepEqual([await queryAsClient("SELECT 1"), await queryAsClient("SELECT 1", 1)], ["1", "1"]);
});

test("tls: used encrypts everything except the traffic of clients without TLS", async (t) => {
  await assertKeepsWrites(t, undefined, () => applyTlsStep("used"));
  assert.deepEqual([await countPlaintextInWrite(), await countPlaintextInWrite(1)], [1, 0]);
});

test("tls: required restarts no node, and rejects clients without TLS", async (t) => {
  await assertKeepsWrites(t, 1, async () => assert.doesNotMatch(await applyTlsStep("required"), /restarted/));
  assert.match(await queryAsClient("SELECT 1"), /^ERROR/);
  assert.match(await queryAsClient("SELECT 1", 2), /TLS\/SSL error/);
  assert.equal(
    await on(0, "runuser -u nobody -- grep -rls 'PRIVATE KEY' /etc/mysql /etc/ha-cluster /var/lib/ha-cluster || :"),
    "",
  );
});

test("manual changes to the TLS setup are detected, and repaired by a push", async () => {
  const look = () => on(1, readScript(onDemandScriptPath("galera", "inspect.sh")));
  for (const hand of ["mariadb -e 'SET GLOBAL require_secure_transport = 0'", "rm /etc/mysql/ha-cluster-tls/ca.pem"]) {
    await on(1, hand);
    assert.match(await look(), /^tls \w/m);
    assertDone(await cluster.push(1));
    assert.doesNotMatch(await look(), /^tls \w/m);
  }
});

test("during a certificate rotation, clients can trust either CA, and a node can restart", async (t) => {
  await assertKeepsWrites(t, 1, async () => {
    await acceptCertificateVersions(1, 2);
    cluster.derived = derived(2);
    for (const at of ALL_NODES) assertDone(await cluster.pushSecrets(at));
    await on(0, "systemctl restart mariadb");
  });
  assert.deepEqual([await queryAsClient("SELECT 1", 1), await queryAsClient("SELECT 1", 2)], ["1", "1"]);
});

// test/daemons/database-tls.test.ts covers the drivers of the other runtimes.
for (const runtime of ["java", "php"])
  test(`during a certificate rotation, the ${runtime} sample connects with the old or new CA, but no other`, async (t) => {
    cluster.otherKeys = { appServers: { app: { runtime } } };
    const { plan } = cluster;
    const node = { ...plan.appServers[0]!, neighbours: [] };
    const app = await bootApp(site, `app-${runtime}`, node);
    t.after(async () => {
      app.powerOff();
      await cluster.balancer.output("ip neigh flush all");
    });
    const trusts = async (version: number) => {
      const files = [
        ...renderAppServerSecretFiles({ password: PASSWORD }),
        ...renderDatabaseTlsFiles(plan, "app-server", derived(version)),
      ];
      assertDone(await app.push("app-server", "secrets", bundleFiles(files)));
    };
    const answer = async () => {
      // Close the application's pooled connections. Any node can be the writer.
      for (const at of ALL_NODES) await on(at, "mariadb -e 'KILL USER app'");
      return cluster.runAsClient(`curl -s --max-time 30 -w ' %{http_code}' http://${node.internal}:${node.port}/`);
    };
    await trusts(3);
    await allowSampleApp(app);
    assertDone(
      await app.push("app-server", "files", bundleFiles(renderAppServerFiles(plan, node, readNodeFiles().samples))),
    );
    assert.match(await answer(), / 50\d$/);
    for (const version of [1, 2]) {
      await trusts(version);
      assert.match(await answer(), /"read":"visit-.* 200$/s);
    }
  });

test("after a certificate rotation, the old certificates work for neither clients nor nodes", async (t) => {
  await assertKeepsWrites(t, 2, () => acceptCertificateVersions(2));
  await cluster.waitForWriter();
  assert.match(await queryAsClient("SELECT 1", 1), /TLS\/SSL error/);
  const asNode = (version: number): Promise<string> =>
    on(
      0,
      `echo '${derived(version).databaseCertificates(cluster.plan.internal.vip)}' | sed -n '/BEGIN PRIVATE/,$p' >/node.pem
timeout 20 openssl s_client -tls1_2 -brief -connect ${cluster.address(1)}:4567 -cert /node.pem </dev/null 2>&1 || :`,
    );
  assert.match(await asNode(2), /CONNECTION ESTABLISHED/);
  assert.doesNotMatch(await asNode(1), /CONNECTION ESTABLISHED/);
});

test("a node with existing data recovers from a power failure during a full state transfer", async (t) => {
  await assertKeepsWrites(t, 2, async () => {
    await on(0, "systemctl stop mariadb; rm /var/lib/mysql/grastate.dat; systemctl start --no-block mariadb");
    await until(
      "the state transfer to start",
      () => on(0, "ls /var/lib/mysql/.sst/ibdata1 2>/dev/null || :"),
      Boolean,
      {
        seconds: 90,
        intervalMs: 50,
      },
    );
    powerOff(0);
    await powerOn(0);
    await cluster.waitForWriter();
  });
  const all = await Promise.all(ALL_NODES.map((at) => on(at, "mariadb -N app -e 'SELECT COUNT(*) FROM words'")));
  assert.deepEqual(all, ["3", "3", "3"]);
});

test("disabling TLS for clients step by step leaves replication encrypted", async (t) => {
  await applyTlsStep("used");
  await assertKeepsWrites(t, undefined, async () => {
    await applyTlsStep("offered");
    await applyTlsStep("none");
  });
  assert.equal(await countPlaintextInWrite(), 1);
});

test("a new cluster can be bootstrapped with tls: required", async () => {
  cluster.keys = { tls: "required" };
  await cluster.bootstrapOnNewMachines();
  await cluster.waitForWriter();
  assert.equal(await queryAsClient("SELECT 1", 2), "1");
});
