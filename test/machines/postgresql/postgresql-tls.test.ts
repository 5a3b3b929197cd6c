import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, before, test, type TestContext } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { INITIAL_SECRET_VERSIONS } from "../../../core/config/spec.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import { renderAppServerFiles, renderAppServerSecretFiles } from "../../../core/tiers/app/render/server.ts";
import { databaseCredentialsOf } from "../../../core/tiers/database/engines.ts";
import { renderDatabaseCertificates, renderDatabaseTlsFiles } from "../../../core/tiers/database/render/tls.ts";
import type { DatabaseTlsLevel } from "../../../core/tiers/database/tls.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { allowSampleApp, bootApp } from "../harness/apps.ts";
import { ALL_NODES } from "../harness/database-faults.ts";
import { countInTraffic } from "../harness/databaseObservations.ts";
import { assertDone } from "../harness/databases.ts";
import { listAccessByAddress } from "../harness/impersonation.ts";
import { PostgresCluster } from "../harness/postgresql.ts";
import { PASSWORD } from "../harness/rendered-databases.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let cluster: PostgresCluster;

const derived = (databasePassword: number) =>
  new DerivedSecrets("of the tests", { ...INITIAL_SECRET_VERSIONS, databasePassword });
const on = (at: number, script: string) => cluster.servers[at]!.output(script);

before(async () => {
  site = Site.open();
  cluster = await PostgresCluster.build(site);
  await cluster.waitForWriter();
  for (const version of [1, 2])
    await cluster.runAsClient(`echo '${derived(1).databaseCaCertificate(version, "ecdsa")}' >/ca-${version}`);
  await cluster.query("CREATE TABLE words (word text)");
});
after(() => site.close());

/** @param trusts version of the CA to trust; omit it to connect without TLS */
function queryAsClient(statement: string, trusts?: number): Promise<string> {
  const how = trusts === undefined ? "disable" : `verify-full PGSSLROOTCERT=/ca-${trusts} PGCHANNELBINDING=require`;
  return cluster.runAsClient(
    `PGSSLMODE=${how} PGPASSWORD=$DATABASE_PASSWORD psql -XqtAw -h $DATABASE_HOST -U $DATABASE_USER app -c "${statement}" 2>&1 || :`,
  );
}

async function assertKeepsWrites(t: TestContext, trusts: number | undefined, happens: () => Promise<unknown>) {
  const told = trusts === undefined ? "" : `export DATABASE_CA_FILE=/ca-${trusts}\n`;
  assert.equal(await countLostWrites(t, "postgresql", (script) => cluster.runAsClient(told + script), happens), 0);
}

async function applyTlsStep(tls: DatabaseTlsLevel): Promise<void> {
  cluster.keys = { tls };
  for (const at of ALL_NODES) {
    assertDone(await cluster.pushSecrets(at));
    assertDone(await cluster.push(at));
  }
  await cluster.waitForWriter();
}

/** Counts plaintext copies of a new row in the writer's client and replication traffic. */
async function countPlaintextInWrite(trusts?: number): Promise<number> {
  const word = randomUUID();
  const writes = async () => assert.equal(await queryAsClient(`INSERT INTO words VALUES ('${word}')`, trusts), "");
  return countInTraffic(cluster, await cluster.waitForWriter(), word, writes);
}

async function acceptCertificateVersions(...versions: number[]): Promise<void> {
  const text = renderDatabaseCertificates(cluster.plan.database!, derived(1), versions);
  for (const at of ALL_NODES) await on(at, `echo '${text}end' | /opt/ha-cluster/postgresql-certificates.sh`);
}

/** Logs in to another node as the superuser, with the node certificate of that version or with none. */
function queryAsPeer(version?: number): Promise<string> {
  const pem = version === undefined ? "" : derived(version).databaseCertificates("192.0.2.1", undefined, "ecdsa");
  return on(
    0,
    `umask 077; echo '${pem.slice(pem.indexOf("-----BEGIN PRIVATE"))}' >/node.pem
${pem && "PGSSLCERT=/node.pem PGSSLKEY=/node.pem"} psql -XtAw -h ${cluster.address(1)} -U postgres -c 'SELECT 1' 2>&1; rm /node.pem`,
  );
}

test("by default, only the traffic of clients without TLS can be read on the wire", async () =>
  assert.deepEqual([await countPlaintextInWrite(), await countPlaintextInWrite(1)], [1, 0]));

test("by default, a load balancer that uses a database server's address gets no privileged access", async () => {
  const writer = await cluster.waitForWriter();
  const standby = (writer + 1) % 3;
  assert.equal(await queryAsPeer(1), "1");
  cluster.servers[standby]!.powerOff();
  assert.deepEqual(await listAccessByAddress(cluster, standby, writer), ["health check"]);
  await cluster.servers[standby]!.powerOn();
  await cluster.waitForWriter();
});

test("a node refuses to skip a step of database.tls", async () => {
  cluster.keys = { tls: "used" };
  assert.match((await cluster.push(0)).stderr, /is at `database.tls: none`, which can change by only one step/);
});

test("tls: offered loses no writes, and makes TLS optional for clients", async (t) => {
  await assertKeepsWrites(t, undefined, () => applyTlsStep("offered"));
  assert.deepEqual([await queryAsClient("SELECT 1"), await queryAsClient("SELECT 1", 1)], ["1", "1"]);
});

test("tls: required rejects clients without TLS, and a new node copies the data encrypted", async (t) => {
  await applyTlsStep("used");
  await assertKeepsWrites(t, 1, () => applyTlsStep("required"));
  assert.match(await queryAsClient("SELECT 1"), /no encryption/);
  assert.match(await queryAsClient("SELECT 1", 2), /certificate verify failed/);
  const writer = await cluster.waitForWriter();
  const standby = (writer + 1) % 3;
  const word = await queryAsClient("SELECT min(word) FROM words", 1);
  cluster.servers[standby]!.powerOff();
  await cluster.createServer(standby);
  assert.equal(await countInTraffic(cluster, writer, word, async () => assertDone(await cluster.push(standby))), 0);
  await cluster.waitForWriter();
  assert.equal(await on(0, "runuser -u nobody -- grep -rls 'PRIVATE KEY' /etc/patroni /etc/ha-cluster || :"), "");
});

test("manual changes to the TLS setup are detected, and repaired by a push", async () => {
  const readDrift = async () => (await cluster.readStatus(1)).drift.map(({ what }) => what).join();
  for (const change of [
    "echo 'host all all all scram-sha-256' >>/var/lib/postgresql/ha-cluster/pg_hba.conf",
    "echo >>/etc/patroni/ha-cluster-tls/ca.pem",
    "sed -i /authentication:.*patroni/d /etc/patroni/config.yml",
  ]) {
    await on(1, change);
    assert.equal(await readDrift(), "TLS");
    assertDone(await cluster.push(1));
    assert.equal(await readDrift(), "");
    await cluster.waitForWriter();
  }
});

test("during a certificate rotation, clients can trust either CA, and a failed primary rejoins", async (t) => {
  await assertKeepsWrites(t, 1, async () => {
    await acceptCertificateVersions(1, 2);
    cluster.derived = derived(2);
    for (const at of ALL_NODES) assertDone(await cluster.pushSecrets(at));
    const writer = await cluster.waitForWriter();
    cluster.servers[writer]!.powerOff();
    await until(
      "a new primary",
      () => queryAsClient("SELECT 1", 1),
      (text) => text === "1",
      { seconds: 90 },
    );
    await cluster.servers[writer]!.powerOn();
    await cluster.waitForWriter();
  });
  assert.deepEqual([await queryAsClient("SELECT 1", 1), await queryAsClient("SELECT 1", 2)], ["1", "1"]);
});

for (const runtime of ["java", "php", "python", "rails"])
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
        ...renderAppServerSecretFiles(databaseCredentialsOf(plan.database!, PASSWORD)),
        ...renderDatabaseTlsFiles(plan, "app-server", derived(version)),
      ];
      assertDone(await app.push("app-server", "secrets", bundleFiles(files)));
    };
    const answer = async () => {
      // Close the application's pooled connections.
      for (const at of ALL_NODES)
        await cluster.sql(at, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'app'");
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

test("the end of a rotation restarts no database, and the old certificates work for neither clients nor nodes", async (t) => {
  const writer = await cluster.waitForWriter();
  const startTime = await cluster.sql(writer, "SELECT pg_postmaster_start_time()");
  const pem = derived(1).databaseCertificates("192.0.2.1", undefined, "ecdsa");
  const oldSession = cluster.servers[0]!.run(
    `umask 077; echo '${pem.slice(pem.indexOf("-----BEGIN PRIVATE"))}' >/old.pem
PGSSLCERT=/old.pem PGSSLKEY=/old.pem psql -Xw -h ${cluster.address(writer)} -U postgres -c 'SELECT pg_sleep(100)'`,
  );
  await assertKeepsWrites(t, 2, () => acceptCertificateVersions(2));
  assert.match((await oldSession).stderr, /terminating connection/);
  assert.equal(await cluster.sql(await cluster.waitForWriter(), "SELECT pg_postmaster_start_time()"), startTime);
  assert.match(await queryAsClient("SELECT 1", 1), /certificate verify failed/);
  assert.equal(await queryAsPeer(2), "1");
  assert.match(await queryAsPeer(1), /unknown ca/);
  const askEtcd = (pem: string) => on(0, `curl -sk --cert ${pem} https://${cluster.address(1)}:2379/health || :`);
  assert.equal(await askEtcd("/old.pem"), "");
  assert.match(await askEtcd("/etc/patroni/ha-cluster-tls/node.pem"), /"health":"true"/);
});

test("disabling TLS for clients step by step leaves replication encrypted", async (t) => {
  await applyTlsStep("used");
  await assertKeepsWrites(t, undefined, async () => {
    await applyTlsStep("offered");
    await applyTlsStep("none");
  });
  assert.equal(await countPlaintextInWrite(), 1);
});
