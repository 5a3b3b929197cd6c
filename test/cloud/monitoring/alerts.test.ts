import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test, type TestContext } from "node:test";
import { parse } from "yaml";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { buildLabClientCommand } from "../../../dev/harness/lab/lab.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { MONITORING_PORTS } from "../../../core/tiers/monitoring/monitoring.ts";
import { buildRuleGroups } from "../../../core/tiers/monitoring/rules.ts";
import { type ReceivedAlert, RecordingReceivers } from "../../support/alertReceivers.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { createBackupHost } from "../harness/backupHost.ts";
import { CLIENT, cluster, lab, openTestStack, runCliOrFail, stackFile } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";

/* Each test continues from the state that the previous one left. */

const SERVERS = [...cluster.loadBalancers, ...cluster.databases, ...cluster.appServers];
const POLLING = { seconds: 300, intervalMs: 3000 };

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
