import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { after, before, test, type TestContext } from "node:test";
import { parse } from "yaml";
import { buildLabClientCommand } from "../../../clients/lab/lab";
import { ROOT } from "../../../clients/lab/paths";
import { until } from "../../../clients/poll";
import type { Stack } from "../../../clients/pulumi/stack";
import { ALERTMANAGER_CONFIG_FILE } from "../../../core/tiers/monitoring/alertmanager";
import { MONITORING_DIR, MONITORING_PORTS } from "../../../core/tiers/monitoring/monitoring";
import { buildRuleGroup } from "../../../core/tiers/monitoring/rules";
import { buildLocalAptRepositoryScript } from "../../../harness/packages";
import { type ReceivedAlert, RecordingReceivers } from "../../support/alertReceivers";
import { temporaryFolder } from "../../support/folder";
import { createBackupHost } from "../harness/backupHost";
import { CLIENT, cluster, lab, openTestStack, runCliOrFail, stackFile } from "../harness/support";
import { withoutFailedRequests } from "../harness/withoutFailedRequests";
import { assertAlertCanBeSilenced, assertStatusShowsAlert, assertTestAlertsAreSent } from "./assertAlertCommands";

/* Each test continues from the state that the previous one left. */

const SERVERS = [...cluster.loadBalancers, ...cluster.databases, ...cluster.appServers];
const SPEEDUP = 6;
const POLLING = { seconds: 200, intervalMs: 2000 };

const folder = temporaryFolder();
const receivers = new RecordingReceivers(CLIENT.ipv4, buildLabClientCommand);
let stack: Stack;
let traffic: ChildProcess | undefined;

const runOn = (servers: string[], script: string) => Promise.all(servers.map((name) => lab.sshOrThrow(name, script)));
const query = async (expr: string, server = "test-lb-dc1"): Promise<string> =>
  (await lab.sshOrThrow(server, `promtool query instant http://127.0.0.1:9090 '${expr}'`)).trim();
const waitUntilQuiet = () =>
  until(
    "no pending alert",
    () => listActiveAlerts("test-lb-dc1"),
    (names) => names.length === 0,
    POLLING,
  );
const listMessages = (): ReceivedAlert[][] => receivers.listCalls("webhook");

async function listActiveAlerts(server: string): Promise<string[]> {
  const response = await lab.sshOrThrow(server, "curl -sf 127.0.0.1:9090/api/v1/alerts");
  const { alerts } = (JSON.parse(response) as { data: { alerts: ReceivedAlert[] } }).data;
  return alerts.map(({ labels }) => labels.alertname!).filter((name) => name !== "Heartbeat");
}

function setConfig(key: string, input: string, flag = "--secret"): Promise<string> {
  const where = ["--stack", "test", "--config-file", stack.options.configFile!];
  return stack.runOrThrow(["config", "set", flag, "--path", `ha-cluster:${key}`, ...where], { input });
}

before(async () => {
  const backupHost = await createBackupHost();
  const { email, webhook, heartbeat } = receivers.settings;
  const release = join(folder.path, "release");
  cpSync(join(ROOT, "core/tiers/app/python/sample"), release, { recursive: true });
  const file = stackFile()
    .set("appServers.app.release", release)
    .set("backup", backupHost.keys)
    .set("appServers.app.jobs", { tick: { schedule: "* * * * *", command: "test ! -e /srv/fail" } })
    .set("monitoring", { from: [backupHost.keys.host], alerts: { email } });
  stack = await openTestStack(file, folder.path);
  await setConfig("backup.privateKey", backupHost.privateKey);
  await setConfig("backup.password", randomBytes(24).toString("base64"));
  await setConfig("monitoring.alerts.webhook", webhook);
  await setConfig("monitoring.alerts.heartbeat", heartbeat);
  await stack.up();
  const requests = ["curl", "-s", "--max-time", "2", "--rate", "2/s", cluster.url("ipv4", "/?[1-9999]")];
  traffic = spawn(...buildLabClientCommand(...requests), { stdio: "ignore" });
  await runCliOrFail("backup", stack, "now");
  await runOn(cluster.databases, "systemctl start ha-cluster-metrics-slow");
});
after(() => {
  traffic?.kill();
  receivers.stop();
  folder.remove();
});

/** Divides every delay, range and interval by the same factor, which keeps the order in which alerts fire. */
async function shortenDelays(): Promise<void> {
  const divide = `perl -pi -e 's/\\b(\\d+)([sm])\\b/int($1 * ($2 eq "m" ? 60 : 1) \\/ ${SPEEDUP}) . "s"/ge unless /timeout/; s/< \\K150\\b/150 \\/ ${SPEEDUP}/e'`;
  await runOn(SERVERS, `${divide} /etc/systemd/system/ha-cluster-metrics-*.timer && systemctl daemon-reload`);
  await runOn(
    cluster.loadBalancers,
    `${divide} ${MONITORING_DIR}/*.yml ${ALERTMANAGER_CONFIG_FILE} &&
      sed -i 's/--cluster.listen/--cluster.peer-timeout=3s &/' /etc/systemd/system/prometheus-alertmanager.service &&
      sed -i 's/--query.max/--rules.alert.resend-delay=${60 / SPEEDUP}s &/' /etc/systemd/system/prometheus.service &&
      systemctl daemon-reload && systemctl restart prometheus prometheus-alertmanager`,
  );
}

/** Waits until both receivers have got the alert. */
async function waitForAlert(name: string, status: ReceivedAlert["status"], summary = /./): Promise<void> {
  const findAlerts = () =>
    listMessages()
      .flat()
      .filter((each) => each.labels.alertname === name && each.status === status);
  const findMail = () => receivers.mails.find((mail) => mail.includes(`\n${status.toUpperCase()}: ${name} `));
  const readLastMail = () => Promise.resolve(receivers.mails.at(-1));
  await until(
    `${name} to be ${status}`,
    readLastMail,
    () => findAlerts().length > 0 && findMail() !== undefined,
    POLLING,
  );
  const { labels, annotations } = findAlerts()[0]!;
  assert.equal(labels.customer, "test");
  assert.match(annotations.summary!, summary);
  assert.match(annotations.command!, /^ha-cluster /);
  assert.match(findMail()!, summary);
}

/** Runs a fault, and returns the names of the alerts that were sent meanwhile. */
async function recordAlerts(t: TestContext, runFault: () => Promise<void>): Promise<string[]> {
  const [calls, mails] = [listMessages().length, receivers.mails.length];
  await runFault().finally(() => t.diagnostic(receivers.mails.slice(mails).join("")));
  await waitUntilQuiet();
  return [
    ...new Set(
      listMessages()
        .slice(calls)
        .flat()
        .map(({ labels }) => labels.alertname!),
    ),
  ].sort();
}

test("building the cluster and a rollout with handovers and restarts send only heartbeats", async (t) => {
  await setConfig("monitoring.exposeServers", "true", "--plaintext");
  await setConfig("appServers.app.environment.COLOR", "blue", "--plaintext");
  const { output } = await withoutFailedRequests(t, () => stack.up(["--diff"]));
  assert.doesNotMatch(
    output + (await stack.runOrThrow(["stack", "export", "--stack", "test"])),
    /secret-(webhook|heartbeat)/,
  );
  await runCliOrFail("verify", stack);
  assert.deepEqual(listMessages(), []);
  assert.ok(receivers.listCalls("heartbeat").length > 0);
});

test("every metric that a rule uses is exported", async () => {
  const expressions = buildRuleGroup().rules.map(({ expr }) => expr);
  const used = [...new Set(expressions.join(" ").match(/\b(ha_cluster|haproxy|node|probe|alertmanager)_\w+/g))];
  assert.ok(used.length > 30);
  const exported = await query('group by (__name__) ({job!=""})');
  assert.deepEqual(
    used.filter((name) => !new RegExp(`^${name}\\b`, "m").test(exported)),
    [],
  );
  assert.doesNotMatch(await lab.sshOrThrow("test-lb-dc1", "curl -s 127.0.0.1:9090/api/v1/rules"), /"health":"err"/);
});

test("applications reach no monitoring port", async () => {
  const { servers } = await stack.outputs<{ servers: Record<string, { internal: string }> }>();
  const balancer = servers["test-lb-dc1"]!.internal;
  const endpoints = [
    ...["test-app-dc1-1", "test-db-dc1"].map((name) => `${servers[name]!.internal}/${MONITORING_PORTS.node}`),
    ...[...Object.values(MONITORING_PORTS), 8404].map((port) => `${balancer}/${port}`),
  ];
  const script = `for each in ${endpoints.join(" ")}; do runuser -u www-data -- timeout 2 bash -c "exec 3<>/dev/tcp/$each && echo $each" & done; wait`;
  assert.equal((await lab.sshOrThrow("test-app-dc1-1", script)).trim(), `${balancer}/8404`);
});

test("an outside Prometheus scrapes every server with the printed configuration", async () => {
  const printed = parse(await runCliOrFail("prometheus", stack)) as object;
  const config = JSON.stringify({ ...printed, rule_files: ["rules.yml"] }).replaceAll('"30s"', '"5s"');
  await lab.sshWithInput("backup-host", "cat >/etc/prometheus/prometheus.yml", config);
  await lab.sshWithInput(
    "backup-host",
    "cat >/etc/prometheus/rules.yml",
    await runCliOrFail("prometheus", stack, "--rules"),
  );
  await runOn(["backup-host"], "systemctl start prometheus prometheus-blackbox-exporter");
  try {
    // That host has no IPv6 address.
    const counts = {
      'up{job="ha-cluster-node"}': 27,
      'up{job="ha-cluster-haproxy"}': 3,
      'probe_success{family="IPv4"}': 2,
      "ha_cluster:healthy": 9,
    };
    for (const [expr, count] of Object.entries(counts))
      await until(
        expr,
        () => query(`sum(${expr})`, "backup-host"),
        (text) => text.includes(`=> ${count} `),
        { ...POLLING, seconds: 60 },
      );
    assert.doesNotMatch(await lab.sshOrThrow("backup-host", "curl -s 127.0.0.1:9090/api/v1/rules"), /"health":"err"/);
  } finally {
    await runOn(["backup-host"], "systemctl stop prometheus prometheus-blackbox-exporter");
  }
});

test("patching with reboots sends nothing", async () => {
  const servers = [
    await cluster.waitForVrrpMaster(cluster.listVipAddresses(["ipv4"])),
    "test-db-dc1",
    "test-app-dc1-1",
  ];
  await runOn(servers, buildLocalAptRepositoryScript([{ package: "hostname", suffix: "+patched" }]));
  await runCliOrFail("patch", stack, "--reboot", "always", "--yes", "--only", ...servers);
  await waitUntilQuiet();
  assert.deepEqual(listMessages(), []);
});

test("a stopped replica, a filling disk, a lost backup host, broken IPv6 and a failing job alert and resolve", async (t) => {
  await shortenDelays();
  const filter = (rule: string) =>
    `nft 'add table inet fault; add chain inet fault in { type filter hook input priority -1; }; add rule inet fault in ${rule}'`;
  const faults: Record<string, [servers: string[], inject: string, repair: string, summary: RegExp]> = {
    BackupFailing: [
      ["backup-host"],
      filter("iifname != lo tcp dport 22 reject with tcp reset"),
      "nft delete table inet fault",
      /database fail on test-db-dc\d: .*refused/,
    ],
    DiskAlmostFull: [
      ["test-app-dc2-1"],
      "mount -t tmpfs -o size=20m none /mnt && fallocate -l 19m /mnt/file",
      "rm /mnt/file",
      /\/mnt on test-app-dc2-1 has 5%/,
    ],
    JobFailed: [cluster.appServers, "touch /srv/fail", "rm /srv/fail", /tick failed on test-app-dc\d-1: exit status 1/],
    ReplicaDown: [
      ["test-db-dc3"],
      "systemctl stop mariadb",
      "systemctl start mariadb",
      /test-db-dc3 .*MariaDB is inactive/,
    ],
    VipUnreachable: [
      cluster.loadBalancers,
      filter("iifname eth0 meta nfproto ipv6 drop"),
      "nft delete table inet fault",
      /IPv6 VIP 2001:db8:46:67bb::/,
    ],
  };
  const checkBackupsNow = () => runOn(cluster.databases, "systemctl start --no-block ha-cluster-metrics-slow");
  const sent = await recordAlerts(t, async () => {
    try {
      for (const [servers, inject] of Object.values(faults)) await runOn(servers, inject);
      await checkBackupsNow();
      await waitForAlert("ReplicaDown", "firing");
      await t.test("`status` shows the alert", () => assertStatusShowsAlert(stack, "ReplicaDown"));
      await t.test("`alerts` silences it", () => assertAlertCanBeSilenced(stack, "ReplicaDown"));
      for (const [name, [, , , summary]] of Object.entries(faults)) await waitForAlert(name, "firing", summary);
    } finally {
      for (const [servers, , repair] of Object.values(faults)) await runOn(servers, repair);
      // A scheduled backup may have failed meanwhile, which counts until the next one has run.
      await runOn(cluster.databases, "systemctl start ha-cluster-backup || :");
      await checkBackupsNow();
    }
    for (const name of Object.keys(faults)) await waitForAlert(name, "resolved");
  });
  // The VIPs can move while IPv6 works on only some of the load balancers.
  assert.deepEqual(
    sent.filter((name) => name !== "Failover"),
    Object.keys(faults),
  );
});

test("the loss of the active load balancer's datacenter sends one or two messages, and a resolution", async (t) => {
  const datacenter = (await cluster.waitForVrrpMaster(cluster.listVipAddresses(["ipv4"]))).slice(-3);
  const power = (state: "on" | "off") =>
    Promise.all(SERVERS.filter((name) => name.includes(datacenter)).map((name) => lab.setServerPower(name, state)));
  const countBefore = listMessages().length;
  await recordAlerts(t, async () => {
    await power("off");
    try {
      await waitForAlert("DatacenterDown", "firing", new RegExp(`3 servers in ${datacenter}`));
      await t.test("`status` shows the alert", () => assertStatusShowsAlert(stack, "DatacenterDown", 1));
      const survivor = cluster.loadBalancers.find((name) => !name.endsWith(datacenter));
      assert.deepEqual(await listActiveAlerts(survivor!), ["DatacenterDown"]);
    } finally {
      await power("on");
    }
    await waitForAlert("DatacenterDown", "resolved");
  });
  const firing = listMessages()
    .slice(countBefore)
    .flat()
    .filter(({ status }) => status === "firing");
  assert.match(firing.map(({ labels }) => labels.alertname).join(), /^DatacenterDown(,DatacenterDown)?$/);
});

test("`alerts test` reaches both receivers", () => assertTestAlertsAreSent(stack));
