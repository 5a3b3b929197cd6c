import assert from "node:assert/strict";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import type { ClusterStatus } from "../../../commands/status/status.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { buildLocalAptRepositoryScript } from "../../../dev/harness/packages.ts";
import { groupFailures } from "../../../dev/harness/summarizeAttempts.ts";
import { withAppVariables } from "../../cloud/harness/application.ts";
import { RecordingReceivers } from "../../support/alertReceivers.ts";
import { DedicatedSite, GATEWAY } from "../harness/dedicatedSite.ts";
import { addIpv6 } from "./addIpv6.ts";
import { setUpBackups } from "./setUpBackups.ts";

/* One cluster with PostgreSQL and Redis on twelve dedicated hosts. Each test leaves it healthy, so that any can run alone. */

let site: DedicatedSite;
let receivers: RecordingReceivers;

const listHostsOf = (datacenter: string): string[] => [
  `lb-${datacenter}`,
  `db-${datacenter}`,
  `redis-${datacenter}`,
  `app-${datacenter}-1`,
];
const readStatus = async (): Promise<ClusterStatus> =>
  JSON.parse((await site.tryCli("status", "--json")).stdout) as ClusterStatus;
const waitForResponse = (path: string, method: string, expected: number): Promise<number> =>
  until(
    `${method} ${path} to return ${expected}`,
    () => site.request(path, method),
    (status) => status === expected,
    { seconds: 180 },
  );

const runAsApp = (script: string): Promise<string> => site.host("app-dc1-1").output(withAppVariables(script));

const askRedis = (words: string, password = "$REDIS_PASSWORD"): Promise<string> =>
  runAsApp(`REDISCLI_AUTH=${password} redis-cli -h $REDIS_HOST -p $REDIS_PORT ${words} 2>&1`);

before(async () => {
  site = new DedicatedSite();
  receivers = new RecordingReceivers(GATEWAY.ipv4, site.fromOutside);
  await site.init();
  site.configure({
    "database.engine": "postgresql",
    stores: { redis: {} },
    "appServers.app.uses": ["redis"],
    monitoring: { alerts: { email: receivers.settings.email } },
  });
  await setUpBackups(site);
  await site.install();
  await site.cli("hosts", "trust", "--yes");
  await site.up();
  await waitForResponse("/rows/first", "PUT", 201);
});
after(() => {
  receivers.stop();
  site.close();
});

test("the new cluster matches its stack file", async () => {
  const { code, text } = await site.tryCli("verify");
  assert.equal(code, 0, text);
  assert.doesNotMatch(text, /openstack/i);
});

test("IPv6 is added with no failed request", async (t) => {
  t.diagnostic(`${await addIpv6(site)} requests`);
});

test("a wiped database host rejoins with all rows, but only through `replace`", async () => {
  await site.install("db-dc2");
  assert.match((await site.tryCli("hosts", "trust", "--yes")).text, /has a new host key.*ha-cluster replace db-dc2/);
  assert.match((await site.tryCli("replace", "db-dc2")).text, /has a new host key: SHA256:[^]*Cancelled/);
  await site.host("db-dc2").output("test ! -e /opt/ha-cluster");

  await site.cli("replace", "db-dc2", "--yes");
  assert.match(await site.host("db-dc2").output("cd / && runuser -u postgres -- pg_dump --data-only app"), /^first\b/m);
});

test("a removed host starts nothing after a reboot, and keeps its data but no secrets", async () => {
  site.configure({ "appServers.app.perDatacenter": { dc1: 1, dc2: 1, dc3: 2 } });
  await site.install("app-dc3-2");
  await site.cli("hosts", "trust", "--yes");
  await site.up();
  const host = site.host("app-dc3-2");
  const secrets = await host.output("cat /var/lib/ha-cluster/owned/secrets");
  assert.notEqual(secrets, "");

  site.configure({ "appServers.app.perDatacenter": 1, "machines.hostKeys.app-dc3-2": undefined });
  assert.match((await site.up()).text, /app-dc3-2: RELEASED/);
  host.powerOff();
  await host.powerOn();
  await host.output("systemctl is-system-running --wait || :");
  assert.equal((await host.run("systemctl is-active app")).stdout, "inactive\n");
  assert.equal((await host.run(`ls ${secrets.replaceAll("\n", " ")}`)).stdout, "");
  await host.output("test -d /srv/app/current/");
  host.powerOff();
});

test("a firewall that locks the operator out is rolled back", async () => {
  site.configure({ "ssh.allowedFrom": ["192.0.2.128/25"] });
  const { code, text } = await site.tryUp().finally(() => site.configure({ "ssh.allowedFrom": ["192.0.2.0/24"] }));
  assert.notEqual(code, 0);
  assert.match(text, /no new SSH connection reached[^]*The previous files were restored and applied/);
  await site.up();
});

test("one run rotates the passwords and the SSH key without a failed request, and Redis keeps its data", async (t) => {
  const oldPassword = await runAsApp("echo $REDIS_PASSWORD");
  const readKeys = () => site.host("db-dc1").output("cat /home/*/.ssh/authorized_keys");
  const [, oldKey] = /ssh-ed25519 (\S+)/.exec(await readKeys())!;
  assert.equal(await askRedis("SET first kept"), "OK");
  site.configure({ secretVersions: { databasePassword: 2, sshKey: 2 } });
  const traffic = site.startTraffic();
  t.after(() => traffic.stop());
  await site.up();
  assert.deepEqual(groupFailures(await traffic.stop()), []);
  assert.equal(await askRedis("GET first"), "kept");
  assert.match(await askRedis("GET first", oldPassword), /WRONGPASS/);
  assert.ok(!(await readKeys()).includes(oldKey!));
});

test("a deploy key puts a release on every application host", async () => {
  const inFolder = (name: string): string => join(site.site.directory, name);
  await execOrThrow("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", inFolder("deploy-key")]);
  site.configure({ "appServers.app.deployKeys": { ci: readFileSync(inFolder("deploy-key.pub"), "utf8").trim() } });
  await site.up();
  const release = inFolder("shop");
  cpSync(join(ROOT, "core/tiers/app/python/sample"), release, { recursive: true });
  writeFileSync(join(release, "version"), "second");
  writeFileSync(join(release, "deploy-target.json"), (await site.cli("deploy", "--export")).stdout);
  const deploy = [join(ROOT, "commands/bin.js"), "deploy", "--key", inFolder("deploy-key")];
  await execOrThrow(...site.fromOutside(...deploy), { cwd: release, timeout: 600_000 });
  for (const datacenter of ["dc1", "dc2", "dc3"])
    assert.equal(await site.host(`app-${datacenter}-1`).output("cat /srv/app/current/version"), "second");
  await waitForResponse("/rows/first", "GET", 200);
});

test("`patch` updates a host", async () => {
  const host = site.host("lb-dc3");
  await host.output(buildLocalAptRepositoryScript([{ package: "keepalived", suffix: "+patched" }]));
  await site.cli("patch", "--only", "lb-dc3", "--reboot", "never", "--yes");
  assert.match(await host.output("dpkg-query -W keepalived"), /\+patched$/);
});

test("a restore brings back the rows of its backup", async () => {
  const [, id] = /backup ([0-9a-f]{8}): taken on acme-db/.exec((await site.cli("backup", "now")).text)!;
  await waitForResponse("/rows/too-late", "PUT", 201);
  await site.cli("restore", "--from", id!, "--yes");
  await waitForResponse("/rows/first", "GET", 200);
  await waitForResponse("/rows/too-late", "GET", 404);
});

test("a fault that needs a cloud is refused by name", async () => {
  assert.match((await site.tryCli("drill", "--fault", "power-off", "--yes")).text, /power-off needs a cloud/);
});

test("the writer's datacenter loses power: no acknowledged write is lost, and an alert arrives", async (t) => {
  const writer = (await readStatus()).databases.find(({ role }) => role === "writer")!;
  const lost = listHostsOf(writer.server.split("-").at(-1)!).map((id) => site.host(id));
  const acknowledged: string[] = [];
  const writeRows = async (total: number): Promise<void> => {
    const deadline = Date.now() + 240_000;
    while (acknowledged.length < total) {
      assert.ok(Date.now() < deadline, `only ${acknowledged.length} writes were acknowledged`);
      const path = `/rows/outage-${Date.now()}`;
      if ((await site.request(path, "PUT")) === 201) acknowledged.push(path);
    }
  };
  const writing = writeRows(100);
  try {
    await until(
      "30 writes",
      () => Promise.resolve(acknowledged.length),
      (count) => count >= 30,
    );
    for (const host of lost) host.powerOff();
    await writing;
    for (const path of acknowledged) await waitForResponse(path, "GET", 200);
    t.diagnostic(`${acknowledged.length} acknowledged writes`);
    await until(
      "the alert",
      () => Promise.resolve(receivers.mails.join()),
      (text) => text.includes("FIRING: DatacenterDown"),
      { seconds: 420 },
    );
  } finally {
    await Promise.all(lost.map((host) => host.powerOn()));
  }
  await until(
    "the datacenter to rejoin",
    readStatus,
    ({ databases }) => databases.every(({ role }) => role !== "unknown"),
    { seconds: 300 },
  );
});

test("a dead datacenter is removed only after `hosts forget`, and `destroy` releases the other hosts", async () => {
  const dead = listHostsOf("dc3");
  assert.match((await site.tryCli("hosts", "forget", "lb-dc3", "--yes")).text, /acme-lb-dc3 is running/);
  for (const id of dead) site.host(id).powerOff();
  site.configure({
    "datacenters.dc3": undefined,
    quorumRisk: { acceptedBy: "the test", on: "2026-01-01" },
    mayDelete: ["db-dc3"],
    mayDestroy: "acme",
  });
  assert.match((await site.tryUp()).text, /ha-cluster hosts forget lb-dc3/);
  await site.cli("hosts", "forget", ...dead, "--yes");
  await site.up();

  await site.pulumi("destroy", "--yes", "--skip-preview");
  assert.equal(await site.request("/"), 0);
  assert.equal((await site.host("db-dc1").run("systemctl is-active patroni")).stdout, "inactive\n");
  assert.notEqual(await site.host("db-dc1").output("find /var/lib/postgresql -name PG_VERSION"), "");
});
