import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { buildLocalAptRepositoryScript } from "../../../dev/harness/packages.ts";
import { until } from "../../../clients/process/poll.ts";
import { DatabaseClientApp, PASSWORD, appFixtureBundle, assertDone } from "../harness/application.ts";
import {
  bootDatabases,
  databaseFiles,
  databaseSecrets,
  DATABASE_OCTETS,
  allowBootstrap,
} from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { HOST_RELEASE } from "../harness/image.ts";
import { Site } from "../harness/site.ts";

/* Takes database and application servers out of service, for decommissioning or updates, and back into service. */

let site: Site;
let databases: Machine[];
let app: Machine;
let application: DatabaseClientApp;

before(async () => {
  site = Site.open({ image: HOST_RELEASE });
  databases = await bootDatabases(site);
  application = await DatabaseClientApp.boot(site);
  app = application.machine;
  await allowBootstrap(databases[0]!);
  for (const [index, machine] of databases.entries()) {
    assertDone(await machine.push("database", "secrets", databaseSecrets(PASSWORD)));
    assertDone(await machine.push("database", "files", databaseFiles(DATABASE_OCTETS[index]!)));
  }
  await application.deploySample();
});
after(() => site.close());

const status = (host: number): Promise<string> => application.fetchNodeStatus(host);
const requestFromApp = (path: string): Promise<string> => application.ask(path);

test("a database node leaves service only while its peers are synced, and the next push returns it to service", async () => {
  const [db1, db2] = databases as [Machine, Machine];
  await db2.output("systemctl stop mariadb");
  const refused = await db1.run("/opt/ha-cluster/farewell.sh database");
  assert.notEqual(refused.code, 0);
  assert.match(
    refused.stderr,
    /Cannot take this database out of service, because 198\.51\.100\.212 is not synced: .*Repair 198\.51\.100\.212 first/s,
  );
  assert.match(await status(211), /200 OK/);
  await db2.output("systemctl start mariadb");
  await until(
    "db2 is synced",
    () => status(212),
    (answer) => answer.includes("200 OK"),
    { seconds: 60 },
  );

  assert.match(
    assertDone(await db1.run("/opt/ha-cluster/farewell.sh database")).stdout,
    /out of service and safe to stop/,
  );
  assert.equal(await db1.output("systemctl is-active mariadb || :"), "inactive");
  assert.match(await status(211), /503/);
  await db2.output("mkdir -p /run/ha-cluster && touch /run/ha-cluster/leaving");
  const again = await db1.run("/opt/ha-cluster/farewell.sh database");
  await db2.output("rm /run/ha-cluster/leaving");
  assert.match(
    again.stderr,
    /198\.51\.100\.212 is not synced/,
    "the peers must be checked even if MariaDB is already stopped",
  );
  await until(
    "db1 to return to service after the refusal",
    () => status(211),
    (answer) => answer.includes("200 OK"),
    { seconds: 60 },
  );
  assert.match(
    assertDone(await db1.run("/opt/ha-cluster/farewell.sh database")).stdout,
    /out of service and safe to stop/,
  );
  assert.match(
    assertDone(await db1.push("database", "files", databaseFiles(211))).stdout,
    /back in service.*configuration reapplied/s,
  );
  assert.match(await status(211), /200 OK/);
});

test("a draining application refuses new connections, finishes open ones, and returns to service with the next push", async () => {
  const open = `exec 3<>/dev/tcp/198.51.100.221/8000; touch /run/opened; while [ ! -e /run/ask ]; do sleep 0.1; done
printf 'GET /healthz HTTP/1.0\\r\\n\\r\\n' >&3; timeout 10 cat <&3`;
  const peer = databases[1]!;
  const held = peer.run(`bash -c "$(cat <<'END'\n${open}\nEND\n)"`);
  await until(
    "the connection is open",
    () => peer.run("test -e /run/opened"),
    ({ code }) => code === 0,
  );
  const draining = app.run("/opt/ha-cluster/farewell.sh app-server");
  await until(
    "a new connection is refused",
    () => peer.run("bash -c 'exec 3<>/dev/tcp/198.51.100.221/8000'"),
    ({ text }) => text.includes("Connection refused"),
  );
  assert.equal(await app.output("systemctl is-active app"), "active");
  await peer.output("touch /run/ask");
  assert.match((await held).stdout, /200 OK.*"server":"app1"/s);
  assert.match(assertDone(await draining).stdout, /out of service and safe to stop/);
  assert.equal(await app.output("systemctl is-active app || :"), "inactive");
  assert.match(assertDone(await app.push("app-server", "files", appFixtureBundle())).stdout, /back in service/);
  assert.match(await requestFromApp("/healthz"), /200$/);
  assert.equal(await app.output("nft list tables | grep leaving || :"), "");
});

test("MariaDB is updated only while its peers are synced, is not started by its package, and rejoins the cluster", async () => {
  const [db1, db2] = databases as [Machine, Machine];
  const version = (): Promise<string> => db1.output("dpkg-query -W -f='${Version}' mariadb-server");
  const [before, process] = [await version(), "systemctl show -p MainPID --value mariadb"];
  await db1.output(buildLocalAptRepositoryScript([{ package: "mariadb-server", suffix: "+next" }]));
  assert.match((await db1.patch("database", "look")).stdout, new RegExp(`^update mariadb-server .* other$`, "m"));

  await db2.output("systemctl stop mariadb");
  const pid = await db1.output(process);
  const refused = await db1.patch("database", "run", "needed");
  assert.equal(refused.code, 1, refused.text);
  assert.match(refused.stderr, /198\.51\.100\.212 is not synced/);
  assert.deepEqual([await db1.output(process), await version()], [pid, before]);
  await db2.output("systemctl start mariadb");
  await until(
    "db2 is synced",
    () => status(212),
    (answer) => answer.includes("200 OK"),
    { seconds: 60 },
  );

  const began = await db1.output("date +%s");
  const done = assertDone(await db1.patch("database", "run", "needed"));
  assert.match(
    done.stdout,
    /out of service and safe to stop.*updated.*mariadb: joined and synced.*3 nodes.*back in service/s,
  );
  assert.equal(await version(), `${before}+next`);
  assert.equal(await db1.output(`journalctl -q -o cat -u mariadb --since=@${began} | grep -c '^Starting ' || :`), "1");
  assert.match(await status(211), /200 OK/);
  assert.equal((await db1.patch("database", "serves")).code, 0);
  await db1.output("systemctl stop mariadb");
  const away = await db1.patch("database", "serves");
  await db1.output("systemctl start mariadb");
  assert.equal(away.code, 1);
  assert.match(away.stderr, /MariaDB is inactive, and not synced/);
});

test("an application server is drained, updated and returned to service", async () => {
  await app.output(buildLocalAptRepositoryScript([{ package: "gunicorn", suffix: "+next" }]));
  const done = assertDone(await app.patch("app-server", "run", "needed"));
  assert.match(done.stdout, /out of service and safe to stop.*updated.*app: healthy.*back in service/s);
  assert.match(await app.output("dpkg-query -W -f='${Version}' gunicorn"), /\+next$/);
  assert.match(await requestFromApp("/healthz"), /200$/);
  assert.equal((await app.patch("app-server", "serves")).code, 0);
});
