import assert from "node:assert/strict";
import { test } from "node:test";
import { INITIAL_SECRET_VERSIONS } from "../../../core/config/spec";
import { DerivedSecrets } from "../../../core/secrets/derive";
import { WITH_WITNESS } from "../../support/specs";
import { ALL } from "../harness/database-faults";
import { assertDone } from "../harness/databases";
import { RenderedDatabases } from "../harness/rendered-databases";
import { DATABASES, WITNESS, witnessCases } from "../witness-cases";
import { until } from "../../../clients/poll";

const { cluster, on, powerOff, powerOn, keepsWrites, push, lostBy, common } = witnessCases(
  "galera",
  (site) => new RenderedDatabases(site, "galera", {}, WITH_WITNESS),
);

test("a database and the witness are lost, and the database alone returns: an operator's word loses nothing", async (t) => {
  await keepsWrites(t, async () => {
    powerOff(0, WITNESS);
    await powerOn(0);
    const said = () => on(0, "journalctl -b -o cat -u mariadb | tail -n 8; systemctl is-active mariadb || :");
    await until("it to wait, or go on", said, (text) => /npm run recover|^active/m.test(text), { seconds: 90 });
    await cluster().recover(WITNESS);
    await cluster().writer(DATABASES);
  });
  await powerOn(WITNESS);
  await cluster().writer();
});

test("one that was the last to leave does not start the cluster after the other has gone on without it", async () => {
  await on(
    0,
    "systemctl stop mariadb && sed -i 's/^safe_to_bootstrap:.*/safe_to_bootstrap: 1/' /var/lib/mysql/grastate.dat",
  );
  await on(1, "systemctl stop mariadb");
  powerOff(0);
  await cluster().recover(0);
  // Until its next start it can't say how much it has.
  await on(1, "systemctl stop mariadb && sed -i 's/^seqno:.*/seqno: -1/' /var/lib/mysql/grastate.dat");
  await powerOn(0);
  const said = () => on(0, "journalctl -b -o cat -u mariadb | tail -n 8");
  await until("it to wait", said, (text) => text.includes("started anew since it left"), { seconds: 60 });
  await cluster().recover();
  await cluster().writer();
});

test("a witness that runs and is not counted starts anew by itself", async () => {
  await on(WITNESS, "kill -STOP $(pgrep -P $(systemctl show -p MainPID --value garb) -x garbd)");
  const said = () => on(WITNESS, "journalctl -o cat -u garb --since -10s");
  await until("it to notice", said, (text) => text.includes("does not count this witness"), { seconds: 60 });
  await cluster().writer();
});

async function steps(...all: string[]): Promise<void> {
  for (const tls of all) {
    cluster().keys = { tls };
    for (const at of ALL) {
      assertDone(await cluster().pushSecrets(at));
      await push([at]);
    }
    await cluster().writer();
  }
}

test("TLS comes, is turned over, and goes; the witness votes by it", async (t) => {
  const accept = async (...versions: number[]): Promise<void> => {
    const text = cluster().derived.databaseCertificates(cluster().plan.internal.vip, versions);
    for (const at of ALL) await on(at, `echo '${text}end' | /opt/ha-cluster/galera-certificates.sh`);
  };
  await keepsWrites(t, async () => {
    await steps("offered", "used");
    await accept(1, 2);
    cluster().derived = new DerivedSecrets("of the tests", { ...INITIAL_SECRET_VERSIONS, databasePassword: 2 });
    await steps("used");
    await accept(2);
  });
  assert.equal(await lostBy(t, common["the writer loses its power"]!), 0);
  await keepsWrites(t, () => steps("offered", "none"));
});
