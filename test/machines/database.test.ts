import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { until } from "../../clients/process/poll.ts";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import { DatabaseClientApp, PASSWORD, appFixtureBundle, assertDone } from "./harness/application.ts";
import { replaceOrThrow, renderFixture } from "./harness/bundles.ts";
import {
  internalAddress,
  bootDatabase,
  databaseFiles,
  databaseSecrets,
  DATABASE_OCTETS,
  allowBootstrap,
  waitUntilSynced,
} from "./harness/databases.ts";
import type { Machine } from "./harness/machine.ts";
import { Site } from "./harness/site.ts";

interface Visit {
  server: string;
  client: { realIp: string };
  database: { server: string; written: string; read: string };
}

let site: Site;
let databases: Machine[];
let app: Machine;
let application: DatabaseClientApp;

before(async () => {
  site = Site.open();
  // The first server already runs a standalone MariaDB, as after a manual installation.
  databases = await Promise.all(
    DATABASE_OCTETS.map((host, index) => bootDatabase(site, `db${index + 1}`, host, index === 0 ? ["mariadb"] : [])),
  );
  application = await DatabaseClientApp.boot(site);
  app = application.machine;
});
after(() => site.close());

const status = (host: number): Promise<string> => application.fetchNodeStatus(host);
const requestApp = (path: string, ...options: string[]): Promise<string> => application.ask(path, ...options);

test("a first push that fails after bootstrapping the cluster can be retried", async () => {
  const db1 = databases[0]!;
  await db1.output(`systemd-run -q --unit=squatter python3 -m http.server -b ${internalAddress(211)} 9200`);
  await until(
    "another process to occupy the status port",
    async () => (await db1.output("ss -Hltn")).includes(":9200"),
    Boolean,
    {
      seconds: 10,
    },
  );
  await allowBootstrap(db1);
  const result = await db1.push("database", "files", databaseFiles(211));
  await db1.output("systemctl stop squatter");
  assert.notEqual(result.code, 0);
  assert.match(
    result.text,
    /bootstrapped the cluster(.*\n)*.*Address already in use(.*\n)*The previous files were restored and applied/,
  );
  assert.equal(await db1.output("systemctl is-active mariadb || :; ls /etc/ha-cluster"), "inactive");
});

test("pushes to three servers form a Galera cluster", async () => {
  for (const machine of databases) assertDone(await machine.push("database", "secrets", databaseSecrets(PASSWORD)));
  const started = assertDone(await databases[0]!.push("database", "files", databaseFiles(211)));
  assert.match(started.stdout, /bootstrapped the cluster/);
  // Add the Galera nodes one at a time, as `pulumi up` does. If two join at once, the node that sends them its data
  // can lose quorum (see test/machines/galera/galera-slow-transfer.test.ts).
  for (const index of [1, 2]) {
    const joined = await databases[index]!.push("database", "files", databaseFiles(DATABASE_OCTETS[index]!));
    assert.match(assertDone(joined).stdout, /joined and synced after [0-9.]+ s, [23] nodes/);
  }
  assert.equal(
    await databases[0]!.output("mariadb -N -e \"SHOW STATUS LIKE 'wsrep_cluster_size'\""),
    "wsrep_cluster_size\t3",
  );
  for (const machine of databases) {
    assert.equal(await machine.output("systemctl is-enabled mariadb galera-status.socket"), "enabled\nenabled");
  }
});

test("the application's account exists, and its writes replicate to other nodes", async () => {
  const client = `mariadb --defaults-extra-file=/tmp/client -h ${internalAddress(211)} -N app`;
  const options = `[client]\nuser=app\npassword='${PASSWORD.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'\n`;
  await databases[2]!.run("umask 077; cat >/tmp/client", options);
  await databases[2]!.output(`echo 'CREATE TABLE t (i INT PRIMARY KEY); INSERT INTO t VALUES (42);' | ${client}`);
  assert.equal(
    await databases[1]!.output("mariadb -N app -e 'SET SESSION wsrep_sync_wait = 1; SELECT i FROM t'"),
    "42",
  );
  await databases[2]!.output(
    `echo 'CREATE TRIGGER twice BEFORE INSERT ON t FOR EACH ROW SET NEW.i = 2 * NEW.i' | ${client}`,
  );
});

test("repeating a push changes nothing", async () => {
  const before = await databases[1]!.output("systemctl show -p MainPID --value mariadb");
  assert.match(
    assertDone(await databases[1]!.push("database", "files", databaseFiles(212))).stdout,
    /nothing to change/,
  );
  assert.match(
    assertDone(await databases[1]!.push("database", "secrets", databaseSecrets(PASSWORD))).stdout,
    /nothing to change/,
  );
  assert.equal(await databases[1]!.output("systemctl show -p MainPID --value mariadb"), before);
});

test("a push is refused while MariaDB is unresponsive, and does not restart it", async () => {
  const pid = await databases[1]!.output("systemctl show -p MainPID --value mariadb");
  const text = replaceOrThrow(
    databaseFiles(212),
    "meta l4proto icmp accept\n",
    "meta l4proto icmp accept\n        counter\n",
  );
  await databases[1]!.output("mv /run/mysqld/mysqld.sock /run/mysqld/away");
  try {
    const refused = await databases[1]!.push("database", "files", text);
    assert.notEqual(refused.code, 0);
    assert.match(
      refused.stderr,
      /nothing was touched(.*\n)*.*has not responded on this server for 20 s\. It was left running/,
    );
  } finally {
    await databases[1]!.output("mv /run/mysqld/away /run/mysqld/mysqld.sock");
  }
  for (const files of [text, databaseFiles(212)]) assertDone(await databases[1]!.push("database", "files", files));
  assert.equal(await databases[1]!.output("systemctl show -p MainPID --value mariadb"), pid);
});

test("the status service returns 200 for a synced node, and otherwise 503 with the reason", async () => {
  const balancersHear = (words: string) => application.waitForHealthResponse(212, words);
  await balancersHear("synced\n200");
  await databases[1]!.output("install -D /dev/null /run/ha-cluster/leaving");
  await balancersHear("about to stop (farewell.sh)\n503");
  await databases[1]!.output("rm /run/ha-cluster/leaving");
  const ok = await status(212);
  assert.match(
    ok,
    /^HTTP\/1\.1 200 OK\n(.*\n)*Content-Length: \d+\n(.*\n)*\nsynced\nhas [0-9a-f-]{36}:\d+, primary\nfounded at 0( \d+_\d+)*\n/,
  );
  await databases[1]!.output('echo "SET GLOBAL wsrep_desync = ON" | mariadb');
  assert.match(
    await status(212),
    /^HTTP\/1\.1 503 (.*\n)*not synced: Donor\/Desynced, Primary, ready ON\nhas \S+:\d+, primary\nfounded at 0( \d+_\d+)*\n/,
  );
  await balancersHear("not synced: Donor/Desynced, Primary, ready ON\n503");
  await databases[1]!.output('echo "SET GLOBAL wsrep_desync = OFF" | mariadb');
  await until("db2 is synced", async () => (await status(212)).includes("200 OK"), Boolean, { seconds: 10 });
  await databases[1]!.output("systemctl stop mariadb");
  await balancersHear("MariaDB does not answer\n503");
  assert.match(
    await status(212),
    /^HTTP\/1\.1 503 (.*\n)*MariaDB does not answer\nhas [0-9a-f-]{36}:\d+, waiting\nfounded at 0.*\n(upgraded to 11\.8\n)?$/,
  );
});

test("a change that restarts MariaDB is refused while another node is down, and applied once it is back", async () => {
  const text = replaceOrThrow(databaseFiles(213), "skip-name-resolve\n", "skip-name-resolve\nmax_connections = 222\n");
  const refused = await databases[2]!.push("database", "files", text);
  assert.notEqual(refused.code, 0);
  assert.match(refused.stderr, /198\.51\.100\.212 is not synced: .*MariaDB does not answer/s);

  await databases[1]!.output("systemctl start mariadb");
  await until("db2 is synced", async () => (await status(212)).includes("200 OK"), Boolean, { seconds: 30 });
  // Simulate a recent donor, which is briefly desynced.
  const later = "systemd-run -q --on-active=4 --timer-property=AccuracySec=1ms"; // else up to a minute late
  await databases[1]!.output(`mariadb -e 'SET GLOBAL wsrep_desync=1'; ${later} mariadb -e 'SET GLOBAL wsrep_desync=0'`);
  const done = assertDone(await databases[2]!.push("database", "files", text));
  assert.match(done.stdout, /restarted and synced .* 3 nodes/);
  assert.equal(await databases[2]!.output("mariadb -N -e 'SELECT @@max_connections'"), "222");
});

test("a push with an unknown MariaDB option or an invalid value is refused", async () => {
  for (const [line, words] of [
    ["no_such_option = 1", /unknown variable 'no_such_option=1'/],
    ["innodb_flush_log_at_trx_commit = banana", /Error while setting value 'banana'/],
  ] as const) {
    const result = await databases[0]!.push(
      "database",
      "files",
      replaceOrThrow(databaseFiles(211), "skip-name-resolve\n", `skip-name-resolve\n${line}\n`),
    );
    assert.notEqual(result.code, 0);
    assert.match(result.stderr, words);
  }
});

test("an option that fails only at startup is rolled back, and the node syncs again", async () => {
  const bad = replaceOrThrow(databaseFiles(211), "libgalera_smm.so", "libgalera_none.so");
  const result = await databases[0]!.push("database", "files", bad);
  assert.notEqual(result.code, 0);
  assert.match(result.stderr, /libgalera_none\.so/);
  assert.match(result.stderr, /previous files were restored and applied/);
  assert.match(await status(211), /200 OK/);
});

test("the sample application serves requests that write to and read from the database", async () => {
  await application.deploySample();
  assert.equal(await requestApp("/healthz"), '{"datacenter":"dc1","server":"app1"}\n 200');
  const visit = JSON.parse((await requestApp("/", "-H 'X-Real-IP: 203.0.113.58'")).replace(/ 200$/, "")) as Visit;
  assert.deepEqual([visit.server, visit.client.realIp, visit.database.server], ["app1", "203.0.113.58", "db1"]);
  assert.equal(visit.database.read, visit.database.written);
  assert.match(await requestApp("/rows/some.token-1", "-X POST"), /"token":"some.token-1".* 201$/s);
  assert.match(await requestApp("/rows/some.token-1"), /"token":"some.token-1".* 200$/s);
  assert.match(await requestApp("/rows/none"), /no such row.* 404$/s);
  assert.match(assertDone(await app.push("app-server", "files", appFixtureBundle())).stdout, /nothing to change/);
});

test("a password rotation keeps the application connected, and revokes the old password at the end", async () => {
  const [old, other] = [PASSWORD, "another1Password"];
  // passwords.sh rejects the special characters in PASSWORD, so switch to an alphanumeric password first.
  const first = "thePassword1OfBefore";
  const script = readFileSync(join(ROOT, "core", "tiers", "database", "galera", "on-demand", "passwords.sh"), "utf8");
  const accept = async (...passwords: string[]): Promise<void> => {
    const { code, text } = await databases[1]!.run("sh -s -- app", `passwords='${passwords.join("\n")}'\n${script}`);
    assert.equal(code, 0, text);
    assert.equal(text, `app: the databases accept ${passwords.length} password(s)\n`);
  };
  const tellApp = async (password: string): Promise<void> => {
    const secrets = renderFixture("app-server.secrets", { PASSWORD: password });
    assert.match(assertDone(await app.push("app-server", "secrets", secrets)).stdout, /app: restarted/);
  };
  const logsIn = async (password: string): Promise<boolean> => {
    const options = `[client]\nuser=app\npassword='${password.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'\n`;
    const client = `umask 077; cat >/tmp/client; mariadb --defaults-extra-file=/tmp/client -h ${internalAddress(213)} -N app`;
    return (await databases[0]!.run(`${client} -e 'SELECT 1'`, options)).code === 0;
  };
  const serves = async (): Promise<void> => assert.match(await requestApp("/"), / 200$/);

  for (const machine of databases) assertDone(await machine.push("database", "secrets", databaseSecrets(first)));
  assert.deepEqual([await logsIn(old), await logsIn(first)], [false, true]);
  await tellApp(first);
  await serves();

  await accept(first, other);
  await serves();
  // A deployment updates databases and application servers in parallel.
  assertDone(await databases[0]!.push("database", "secrets", databaseSecrets(other)));
  await serves();
  await tellApp(other);
  await serves();
  for (const machine of databases.slice(1))
    assertDone(await machine.push("database", "secrets", databaseSecrets(other)));
  assert.deepEqual([await logsIn(first), await logsIn(other)], [true, true]);
  await accept(other);
  await serves();
  // A login does not wait for the node to apply the change.
  await databases[2]!.output("mariadb app -e 'SET SESSION wsrep_sync_wait = 1; SELECT i FROM t'");
  assert.deepEqual([await logsIn(first), await logsIn(other)], [false, true]);
});

test("error messages do not reveal a rejected password", async () => {
  const script = readFileSync(join(ROOT, "core", "tiers", "database", "galera", "on-demand", "passwords.sh"), "utf8");
  const tell = (user: string, password: string) =>
    databases[1]!.run(`sh -s -- ${user}`, `passwords='${password}'\n${script}`);
  for (const [user, password, words] of [
    ["nobody", "a1Password", /nobody \(error 1396\)/],
    ["app", "quoted'1Password", /./],
    ["app", "spaced 1Password", /must consist of letters and digits only/],
  ] as const) {
    const { code, text } = await tell(user, password);
    assert.notEqual(code, 0);
    assert.match(text, words);
    assert.doesNotMatch(text, /1Password/);
  }
});

test("the application returns 503 while its database is down, but passes its health check", async () => {
  await databases[0]!.output("systemctl stop mariadb");
  assert.match(await requestApp("/"), /the database does not answer.* 503$/s);
  assert.match(await requestApp("/healthz"), /200$/);
  await databases[0]!.output("systemctl start mariadb");
  await until("the application writes again", async () => (await requestApp("/")).endsWith(" 200"), Boolean, {
    seconds: 30,
  });
});

test("after staggered power failures, a push explains why two nodes wait, and the cluster recovers when the third returns", async () => {
  const [first, second, third] = databases as [Machine, Machine, Machine];
  second.powerOff();
  await waitUntilSynced(first, 2);
  for (const machine of [first, third]) machine.powerOff();
  await Promise.all([first, second].map((machine) => machine.powerOn()));
  await until(
    "MariaDB to begin starting",
    () => first.output("systemctl show -p ActiveState --value mariadb"),
    (state) => state === "activating",
  );
  const result = await databases[0]!.push(
    "database",
    "files",
    replaceOrThrow(databaseFiles(211), "skip-name-resolve\n", ""),
  );
  assert.notEqual(result.code, 0);
  assert.match(
    result.stderr,
    /has been in the state 'activating' .*Start the missing server.*recover-a-database\.md of ha-cluster, "Galera is down"/s,
  );

  await databases[2]!.powerOn();
  await until(
    "all nodes to be synced",
    async () => {
      const all = await Promise.all(DATABASE_OCTETS.map(status));
      return all.every((answer) => answer.includes("200 OK"));
    },
    Boolean,
    { seconds: 60 },
  );
});
