import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { appShellIn, testWriterDatacenterOutage, withDatacenterOutage } from "../harness/application.ts";
import { cluster, lab, openTestStack, stackFile } from "../harness/support.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";

const folder = temporaryFolder();
const opened = () => openTestStack(stackFile(), folder.path);
before(() => ensureDeployed(stackFile(), folder.path));
after(() => folder.remove());

test("no write is lost when the Galera writer's datacenter loses power", async (t) =>
  testWriterDatacenterOutage(t, await opened(), "galera"));

test("a waiting database client without a timeout gets an error after its load balancer dies", async () => {
  const active = await cluster.waitForVrrpMaster(cluster.listVipAddresses(["ipv4", "ipv6"]));
  const lost = active.slice(-3);
  const client = appShellIn(lost === "dc1" ? "dc2" : "dc1");
  const sql = (statement: string) =>
    `MYSQL_PWD=$DATABASE_PASSWORD timeout 300 mariadb -N -h $DATABASE_HOST -u $DATABASE_USER -e '${statement}'`;
  await client(`${sql("DO SLEEP(300)")} </dev/null >/run/waiting 2>&1 &`);
  await until(
    "the query to start",
    () => client(sql("SHOW PROCESSLIST")),
    (said) => said.includes("SLEEP"),
  );
  await withDatacenterOutage(await opened(), lost, async (lose) => {
    // Power off the load balancer first. Otherwise it would close the connection when the database dies.
    await lab.setServerPower(active, "off");
    await lose();
    const isError = (output: string): boolean => output.includes("ERROR");
    assert.match(
      await until("the client to report an error", () => client("cat /run/waiting"), isError, { seconds: 150 }),
      // MariaDB 11 uses TLS by default, and then reports a broken connection as a TLS error.
      /Lost connection|TLS\/SSL error/,
    );
  });
});
