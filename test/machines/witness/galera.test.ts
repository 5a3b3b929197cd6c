import assert from "node:assert/strict";
import { test } from "node:test";
import { INITIAL_SECRET_VERSIONS } from "../../../core/config/spec.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import { WITH_WITNESS } from "../../support/specs.ts";
import { ALL_NODES } from "../harness/database-faults.ts";
import { assertDone } from "../harness/databases.ts";
import { TestDatabaseCluster } from "../harness/rendered-databases.ts";
import { DATABASES, WITNESS, registerWitnessTests } from "./cases.ts";
import { until } from "../../../clients/process/poll.ts";

const { cluster, on, powerOff, powerOn, keepsWrites, push, lostBy, common, waitUntilNotWritable } =
  registerWitnessTests("galera", (site) => new TestDatabaseCluster(site, "galera", {}, WITH_WITNESS));

test("exactly one node reports that it is the first member, which breaks a tie in the election for a job", async () => {
  const count = (at: number) =>
    on(at, `/opt/ha-cluster/ask.sh http ${cluster().address(at)} 9200 / | grep -cx 'first member' || :`);
  assert.deepEqual((await Promise.all(DATABASES.map(count))).sort(), ["0", "1"]);
});

test("manual recovery loses no writes when a database and the witness fail and only the database returns", async (t) => {
  await keepsWrites(t, async () => {
    powerOff(0, WITNESS);
    // Unlike a real server, a container can boot before the other node has noticed that it was gone.
    await waitUntilNotWritable(1);
    await powerOn(0);
    const said = () => on(0, "journalctl -b -o cat -u mariadb | tail -n 8; systemctl is-active mariadb || :");
    await until(
      "MariaDB to start or to suggest manual recovery",
      said,
      (text) => /ha-cluster recover database|^active/m.test(text),
      { seconds: 90 },
    );
    await cluster().recover(WITNESS);
    await cluster().waitForWriter(DATABASES);
  });
  await powerOn(WITNESS);
  await cluster().waitForWriter();
});

test("a node marked safe_to_bootstrap does not bootstrap after the other node continued without it", async () => {
  await on(
    0,
    "systemctl stop mariadb && sed -i 's/^safe_to_bootstrap:.*/safe_to_bootstrap: 1/' /var/lib/mysql/grastate.dat",
  );
  await on(1, "systemctl stop mariadb");
  powerOff(0);
  await cluster().recover(0);
  // With seqno -1, the node cannot report its position until its next start.
  await on(1, "systemctl stop mariadb && sed -i 's/^seqno:.*/seqno: -1/' /var/lib/mysql/grastate.dat");
  await powerOn(0);
  const said = () => on(0, "journalctl -b -o cat -u mariadb | tail -n 8");
  await until(
    "the outdated node to log why it is waiting",
    said,
    (text) => text.includes("bootstrapped after this node left"),
    { seconds: 60 },
  );
  await cluster().recover();
  await cluster().waitForWriter();
});

test("a running witness restarts garbd when the cluster no longer lists it as a member", async () => {
  await on(WITNESS, "kill -STOP $(pgrep -P $(systemctl show -p MainPID --value garb) -x garbd)");
  const said = () => on(WITNESS, "journalctl -o cat -u garb --since -10s");
  await until(
    "the witness to detect that it was evicted",
    said,
    (text) => text.includes("is running without this witness"),
    { seconds: 60 },
  );
  await cluster().waitForWriter();
});

async function applyTlsSteps(...all: string[]): Promise<void> {
  for (const tls of all) {
    cluster().keys = { tls };
    for (const at of ALL_NODES) {
      assertDone(await cluster().pushSecrets(at));
      await push([at]);
    }
    await cluster().waitForWriter();
  }
}

test("the witness keeps its vote while TLS is enabled, rotated and disabled", async (t) => {
  const accept = async (...versions: number[]): Promise<void> => {
    const text = cluster().derived.databaseCertificates(cluster().plan.internal.vip, versions);
    for (const at of ALL_NODES) await on(at, `echo '${text}end' | /opt/ha-cluster/galera-certificates.sh`);
  };
  await keepsWrites(t, async () => {
    await applyTlsSteps("offered", "used");
    await accept(1, 2);
    cluster().derived = new DerivedSecrets("of the tests", { ...INITIAL_SECRET_VERSIONS, databasePassword: 2 });
    await applyTlsSteps("used");
    await accept(2);
  });
  assert.equal(await lostBy(t, common["the writer loses its power"]!), 0);
  await keepsWrites(t, () => applyTlsSteps("offered", "none"));
});
