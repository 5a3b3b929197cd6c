import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { appendFileSync, cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { parse } from "yaml";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { buildLabClientCommand } from "../../../dev/harness/lab/lab.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { ALERTMANAGER_CONFIG_FILE } from "../../../core/tiers/monitoring/alertmanager.ts";
import { MONITORING_DIR, MONITORING_PORTS } from "../../../core/tiers/monitoring/monitoring.ts";
import { buildRuleGroups } from "../../../core/tiers/monitoring/rules.ts";
import { buildLocalAptRepositoryScript } from "../../../dev/harness/packages.ts";
import { type ReceivedAlert, RecordingReceivers } from "../../support/alertReceivers.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { createBackupHost } from "../harness/backupHost.ts";
import { CLIENT, cluster, lab, openTestStack, runCliOrFail, stackFile } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { assertAlertCanBeSilenced, assertStatusShowsAlert, assertTestAlertsAreSent } from "./assertAlertCommands.ts";

/* Each test continues from the state that the previous one left. */

const SERVERS = [...cluster.loadBalancers, ...cluster.databases, ...cluster.appServers];
const SPEEDUP = 6;
const POLLING = { seconds: 300, intervalMs: 3000 };
const ORIGINAL_FILES = "/root/original-delays.tar";

const folder = temporaryFolder();
const release = join(folder.path, "release");
const deployKey = join(folder.path, "key");
const receivers = new RecordingReceivers(CLIENT.ipv4, buildLabClientCommand);
let stack: Stack;
let traffic: ChildProcess | undefined;

const runOn = (servers: string[], script: string) => Promise.all(servers.map((name) => lab.sshOrThrow(name, script)));
const query = async (expr: string, server = "test-lb-dc1"): Promise<string> =>
  (await lab.sshOrThrow(server, `promtool query instant http://127.0.0.1:9090 '${expr}'`)).trim();
const listMessages = (): ReceivedAlert[][] => receivers.listCalls("webhook");

async function listActiveAlerts(server: string): Promise<string[]> {
  const response = await lab.sshOrThrow(server, "curl -sf 127.0.0.1:9090/api/v1/alerts");
  const { alerts } = (JSON.parse(response) as { data: { alerts: ReceivedAlert[] } }).data;
  return alerts.map(({ labels }) => labels.alertname!).filter((name) => name !== "Heartbeat");
}

/** Waits until every Prometheus sees healthy servers and no pending alert. One that has just booted sees neither. */
async function waitUntilQuiet(): Promise<void> {
  for (const server of cluster.loadBalancers)
    await until(
      `a healthy cluster without alerts on ${server}`,
      async () => ({ healthy: await query("sum(ha_cluster:healthy)", server), alerts: await listActiveAlerts(server) }),
      ({ healthy, alerts }) => healthy.includes(`=> ${SERVERS.length} `) && alerts.length === 0,
      POLLING,
    );
}

async function assertNothingWasSent(): Promise<void> {
  // Otherwise, a backup check that a handover has cut off would stay pending for ten minutes.
  await runOn(cluster.databases, "systemctl start ha-cluster-metrics-slow");
  await waitUntilQuiet();
  assert.deepEqual([...listMessages(), ...receivers.mails], []);
  // Alertmanager may still be holding a message back.
  const fired = 'count_over_time(ALERTS{alertstate="firing",alertname!="Heartbeat"}[1d])';
  for (const server of cluster.loadBalancers) assert.doesNotMatch(await query(fired, server), /alertname/);
}

function editConfig(action: string[], key: string, input = ""): Promise<string> {
  const where = ["--stack", "test", "--config-file", stack.options.configFile!];
  return stack.runOrThrow(["config", ...action, "--path", `ha-cluster:${key}`, ...where], { input });
}

const setConfig = (key: string, value: string, flag = "--secret") => editConfig(["set", flag], key, value);

before(async () => {
  const backupHost = await createBackupHost();
  const { email, webhook } = receivers.settings;
  cpSync(join(ROOT, "core/tiers/app/python/sample"), release, { recursive: true });
  const file = stackFile()
    .set("appServers.app.release", release)
    .set("backup", { ...backupHost.keys, logDays: 0 })
    .set("appServers.app.jobs", { tick: { schedule: "* * * * *", command: "test ! -e /srv/fail" } })
    .set("monitoring", { from: [backupHost.keys.host], alerts: { email } });
  stack = await openTestStack(file, folder.path);
  await setConfig("backup.privateKey", backupHost.privateKey);
  await setConfig("backup.password", randomBytes(24).toString("base64"));
  await setConfig("monitoring.alerts.webhook", webhook);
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

/**
 * Divides the delays, ranges and intervals by the same factor, which keeps the order in which alerts fire. Those for
 * outages stay, because they must outlast a real failover.
 */
async function shortenDelays(): Promise<void> {
  const divide = `perl -pi -e 's/\\b(\\d+)([sm])\\b/int($1 * ($2 eq "m" ? 60 : 1) \\/ ${SPEEDUP}) . "s"/ge unless /timeout|\\b(15|45)s\\b/; s/< \\K150\\b/150 \\/ ${SPEEDUP}/e'`;
  const timers = "/etc/systemd/system/ha-cluster-metrics-*.timer";
  const configs = `${MONITORING_DIR}/*.yml ${ALERTMANAGER_CONFIG_FILE}`;
  await runOn(SERVERS, `tar -cPf ${ORIGINAL_FILES} ${timers} && ${divide} ${timers}`);
  await runOn(
    cluster.loadBalancers,
    `tar -rPf ${ORIGINAL_FILES} ${configs} /etc/systemd/system/prometheus*.service && ${divide} ${configs} &&
      sed -i 's/--cluster.listen/--cluster.peer-timeout=3s &/' /etc/systemd/system/prometheus-alertmanager.service &&
      sed -i 's/--query.max/--rules.alert.resend-delay=${60 / SPEEDUP}s &/' /etc/systemd/system/prometheus.service`,
  );
  await restartMonitoring();
}

async function restoreDelays(): Promise<void> {
  await runOn(SERVERS, `tar -xPf ${ORIGINAL_FILES}`);
  await restartMonitoring();
}

/** Also waits for the gossip, without which every Alertmanager would send its own copy of a message. */
async function restartMonitoring(): Promise<void> {
  await runOn(SERVERS, "systemctl daemon-reload");
  await runOn(cluster.loadBalancers, "systemctl restart prometheus prometheus-alertmanager");
  const isSettled = (response: string): boolean => {
    const { status, peers } = (JSON.parse(response) as { cluster: { status: string; peers: object[] } }).cluster;
    return status === "ready" && peers.length === cluster.loadBalancers.length;
  };
  const script = "curl -sfo /dev/null 127.0.0.1:9090/-/ready && curl -sf 127.0.0.1:9093/api/v2/status";
  await until(
    "the Alertmanager cluster",
    () => runOn(cluster.loadBalancers, script),
    (responses) => responses.every(isSettled),
    POLLING,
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

/** Runs a fault, and returns the name of each firing alert in each message that was sent meanwhile. */
async function recordAlerts(t: TestContext, runFault: () => Promise<void>): Promise<string[]> {
  receivers.clear();
  try {
    await runFault();
    await waitUntilQuiet();
  } finally {
    t.diagnostic(receivers.mails.join(""));
  }
  return listMessages()
    .flat()
    .flatMap(({ status, labels }) => (status === "firing" ? labels.alertname! : []));
}

test("the build, and a rollout with a new receiver, handovers and restarts, send only heartbeats", async (t) => {
  await execOrThrow("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", deployKey]);
  await editConfig(["rm"], "appServers.app.release");
  await setConfig("appServers.app.deployKeys.ci", readFileSync(`${deployKey}.pub`, "utf8").trim(), "--plaintext");
  await setConfig("monitoring.alerts.heartbeat", receivers.settings.heartbeat);
  await setConfig("monitoring.exposeServers", "true", "--plaintext");
  await setConfig("appServers.app.environment.COLOR", "blue", "--plaintext");
  const { output } = await withoutFailedRequests(t, () => stack.up(["--diff"]));
  assert.doesNotMatch(
    output + (await stack.runOrThrow(["stack", "export", "--stack", "test"])),
    /secret-(webhook|heartbeat)/,
  );
  await runCliOrFail("verify", stack);
  await until("a heartbeat", () => Promise.resolve(receivers.listCalls("heartbeat").length), Boolean, POLLING);
  await assertNothingWasSent();
});

test("`deploy` sends nothing", async () => {
  writeFileSync(join(folder.path, "deploy-target.json"), await runCliOrFail("deploy", stack, "--export"));
  appendFileSync(join(release, "wsgi.py"), "# The second release.\n");
  const args = [join(ROOT, "commands/bin.js"), "deploy", release, "--key", deployKey];
  await execOrThrow(process.execPath, args, { cwd: folder.path, timeout: 600_000 });
  await runOn(cluster.appServers, "grep -q 'The second release' /srv/app/current/wsgi.py");
  await assertNothingWasSent();
});

test("every metric that a rule uses is exported", async () => {
  const expressions = buildRuleGroups().flatMap(({ rules }) => rules.map(({ expr }) => expr));
  const used = [...new Set(expressions.join(" ").match(/(?<!:)\b(ha_cluster|haproxy|node|probe|alertmanager)_\w+/g))];
  assert.ok(used.length > 30);
  const exported = await query('group by (__name__) ({job!=""})');
  // This cluster is healthy and has no workers. The machine tests of monitoring and workers check these metrics.
  const absent = ["ha_cluster_problem", "ha_cluster_worker_crashing", "ha_cluster_worker_started"];
  assert.deepEqual(
    used.filter((name) => !absent.includes(name) && !new RegExp(`^${name}\\b`, "m").test(exported)),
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
  const config = JSON.stringify({ ...printed, rule_files: ["rules.yml"] }).replaceAll(/"(15|30)s"/g, '"5s"');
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
  // A handover that counted as a failover would show only after a check, a scrape and an evaluation.
  await runOn(cluster.loadBalancers, "systemctl start ha-cluster-metrics-health");
  await sleep(60_000);
  await assertNothingWasSent();
});

test("a stopped application alerts and resolves, with the real delays", async (t) => {
  const sent = await recordAlerts(t, async () => {
    await runOn(cluster.appServers, "systemctl stop app");
    try {
      await waitForAlert("BackendDown", "firing", /No server of \w+ passes/);
    } finally {
      await runOn(cluster.appServers, "systemctl start app");
    }
    await waitForAlert("BackendDown", "resolved");
  });
  assert.deepEqual([...new Set(sent)], ["BackendDown"]);
});

test("the loss of the active load balancer's datacenter sends one or two messages, and a resolution", async (t) => {
  await shortenDelays();
  const datacenter = (await cluster.waitForVrrpMaster(cluster.listVipAddresses(["ipv4"]))).slice(-3);
  const power = (state: "on" | "off") =>
    Promise.all(SERVERS.filter((name) => name.includes(datacenter)).map((name) => lab.setServerPower(name, state)));
  const sent = await recordAlerts(t, async () => {
    await power("off");
    try {
      await waitForAlert("DatacenterDown", "firing", new RegExp(`3 servers in ${datacenter}`));
      await t.test("`status` shows the alert", () => assertStatusShowsAlert(stack, "DatacenterDown", 1));
      const survivor = cluster.loadBalancers.find((name) => !name.endsWith(datacenter));
      await until(
        "no other pending alert",
        () => listActiveAlerts(survivor!),
        (names) => names.join() === "DatacenterDown",
        POLLING,
      );
    } finally {
      await power("on");
    }
    await waitForAlert("DatacenterDown", "resolved");
  });
  assert.match(sent.join(), /^DatacenterDown(,DatacenterDown)?$/);
});

test("a stopped replica, a filling disk, a lost backup host, broken IPv6 and a failing job alert and resolve", async (t) => {
  await waitUntilQuiet();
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
      await runOn(cluster.databases, "timeout 100 systemctl start ha-cluster-backup || :");
      await checkBackupsNow();
    }
    for (const name of Object.keys(faults)) await waitForAlert(name, "resolved");
  });
  // Broken IPv6 also cuts off the gateway, and the VIPs can move while it works on only some of the load balancers.
  const sideEffects = ["Failover", "GatewayUnreachable"];
  assert.deepEqual([...new Set(sent)].filter((name) => !sideEffects.includes(name)).sort(), Object.keys(faults));
  const resolved = listMessages()
    .flat()
    .flatMap(({ status, labels }) => (status === "resolved" ? labels.alertname! : []));
  assert.ok(!resolved.includes("DatacenterDown"), "an earlier resolution was repeated");
});

test("`alerts test` reaches both receivers", async () => {
  // This also prepares the cluster for `bench:monitoring --running`.
  await restoreDelays();
  await assertTestAlertsAreSent(stack);
});
