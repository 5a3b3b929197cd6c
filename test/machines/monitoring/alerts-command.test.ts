import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { formatAlerts } from "../../../commands/alerts/formatAlerts.ts";
import { listStatusSections } from "../../../commands/status/formatStatus.ts";
import { until } from "../../../clients/process/poll.ts";
import { quoteForShell } from "../../../core/base/shell.ts";
import { HEARTBEAT_ALERT, PROMETHEUS_CONFIG_FILE, TEST_ALERT } from "../../../core/tiers/monitoring/monitoring.ts";
import { buildAmtoolCommand, findMonitoring } from "../../../commands/alerts/monitoringAccess.ts";
import { readAlerts } from "../../../commands/alerts/readAlerts.ts";
import { sendTestAlerts } from "../../../commands/alerts/sendTestAlerts.ts";
import { expireSilence, silenceAlerts } from "../../../commands/alerts/silenceAlerts.ts";
import { renderStatusPage } from "../../../commands/status/page/renderStatusPage.ts";
import { readMetricHistory } from "../../../commands/status/readMetricHistory.ts";
import { summarizeStatus } from "../../../commands/status/status.ts";
import { inspectInChromium } from "../../support/inspectInChromium.ts";
import { createDeployedCluster, createHealthyObservations } from "../../unit/commands/verify/fixtures/cluster.ts";
import type { Machine } from "../harness/machine.ts";
import { Site } from "../harness/site.ts";
import { buildRecordedDay } from "./buildRecordedDay.ts";

// The operator's side of monitoring, against real daemons with rules that always fire. The third load balancer is down.

const NOW = new Date();
const HOSTILE_TEXT = `it's <img src=x> "$(false)" ${"x".repeat(90)}`;
const CLUSTER = createDeployedCluster();
for (const { role, files } of CLUSTER.machines)
  if (role === "load-balancer") files.push({ ...files[0]!, path: PROMETHEUS_CONFIG_FILE });

const buildRule = (alert: string, severity: string, datacenter: string) => ({
  alert,
  expr: "vector(1)",
  labels: { customer: "dev", severity, datacenter, server: `dev-db-${datacenter}` },
  annotations: { summary: HOSTILE_TEXT, command: "ha-cluster verify" },
});
const RULES = [
  buildRule("DiskFilling", "warning", "dc1"),
  buildRule("DiskFilling", "warning", "dc2"),
  buildRule("ReplicaDown", "critical", "dc2"),
  buildRule(HEARTBEAT_ALERT, "none", "dc2"),
];
const CONFIGS = {
  rules: { groups: [{ name: "test", interval: "1s", rules: RULES }] },
  prometheus: {
    rule_files: ["rules.yml"],
    alerting: { alertmanagers: [{ static_configs: [{ targets: ["127.0.0.1:9093"] }] }] },
  },
  alertmanager: {
    route: {
      receiver: "nobody",
      routes: [{ receiver: "operator", matchers: [`alertname=${TEST_ALERT}`], group_by: ["..."], group_wait: "0s" }],
    },
    receivers: [
      { name: "nobody" },
      {
        name: "operator",
        webhook_configs: [{ url: "http://127.0.0.1:8000/s3cret" }],
        email_configs: [{ to: "ops@acme.example", from: "lb@acme.example", smarthost: "127.0.0.1:25" }],
      },
    ],
  },
};
const WEBHOOK = `http.createServer((request, response) => request.on("data", (data) => fs.appendFileSync("/srv/received", data)).on("end", () => response.end())).listen(8000)`;

const site = Site.open();
const balancers = new Map<string, Machine>();
const access = findMonitoring(
  {
    run: (name, script) =>
      balancers.get(name)?.run(script) ?? Promise.resolve({ code: 255, stdout: "", stderr: "No route to host" }),
  },
  CLUSTER,
)!;
const silence = (...names: string[]) =>
  silenceAlerts(access, CLUSTER.machines, { names, duration: "1d", author: "ann", comment: HOSTILE_TEXT });
const listSilenced = async () =>
  (await readAlerts(access)).firing
    .flatMap(({ name, server, silenced }) => (silenced ? `${name} ${server}` : []))
    .sort();

before(async () => {
  for (const number of [1, 2]) {
    const machine = await site.boot(`lb${number}`, ["internal"]);
    balancers.set(`dev-lb-dc${number}`, machine);
    for (const [name, config] of Object.entries(CONFIGS))
      await machine.run(`cat >/srv/${name}.yml`, JSON.stringify(config));
    if (number === 2) {
      await machine.run("cat >/srv/day", buildRecordedDay(Math.floor(NOW.getTime() / 1000)));
      await machine.output(`systemd-run node -e ${quoteForShell(WEBHOOK)}
        promtool tsdb create-blocks-from openmetrics /srv/day /var/lib/prometheus/metrics2 && chown -R prometheus /var/lib/prometheus`);
    }
    await machine.output(`ip address add 198.51.100.20${number}/26 dev eth0
      echo ARGS=--config.file=/srv/prometheus.yml --rules.alert.resend-delay=1s >/etc/default/prometheus
      echo ARGS=--config.file=/srv/alertmanager.yml --cluster.listen-address=198.51.100.20${number}:9094 --cluster.peer=198.51.100.201:9094 >/etc/default/prometheus-alertmanager
      systemctl start prometheus-alertmanager prometheus`);
  }
  for (const name of balancers.keys())
    await until(
      `alerts on ${name}`,
      () => readAlerts({ ...access, balancers: [name] }),
      ({ firing }) => firing.length >= 3,
      { seconds: 60, intervalMs: 1000 },
    );
});
after(() => site.close());

test("lists each alert once, the critical one first, without the heartbeat", async () => {
  const alerts = await readAlerts(access);
  assert.deepEqual(
    alerts.firing.map(({ name }) => name),
    ["ReplicaDown", "DiskFilling", "DiskFilling"],
  );
  assert.match(formatAlerts(alerts), /CRITICAL +ReplicaDown, since .* UTC\n +it's .*\n +Run: ha-cluster verify\n/);
});

test("a silence covers what it names, never the heartbeat, and can be ended", async () => {
  for (const [names, expected] of Object.entries({
    "DiskFilling db-dc1": ["DiskFilling dev-db-dc1"],
    "DiskFilling dev-db-dc1 db-dc2": ["DiskFilling dev-db-dc1", "DiskFilling dev-db-dc2"],
    dc2: ["DiskFilling dev-db-dc2", "ReplicaDown dev-db-dc2"],
  })) {
    const change = await silence(...names.split(" "));
    assert.deepEqual(change.unconfirmed, ["dev-lb-dc3"]);
    assert.equal(change.silence.comment, HOSTILE_TEXT);
    assert.equal(Math.round((Date.parse(change.silence.until) - Date.now()) / 3_600_000), 24);
    assert.deepEqual((await readAlerts(access)).silences, [change.silence]);
    assert.deepEqual(await listSilenced(), expected);
    assert.ok((await access.run("dev-lb-dc1", buildAmtoolCommand("alert", "query"))).includes(HEARTBEAT_ALERT));
    await expireSilence(access, change.silence.id.slice(0, 8));
    assert.deepEqual(await listSilenced(), []);
  }
});

test("unknown names and IDs are refused", async () => {
  for (const name of ["DiskFiling", HEARTBEAT_ALERT, ".*"])
    await assert.rejects(silence("dc1", name), /Alerts: DiskFilling, ReplicaDown\n/);
  await assert.rejects(expireSilence(access, "xyz"), /No active silence/);
  assert.deepEqual((await readAlerts(access)).silences, []);
});

test("the test reports each receiver of each load balancer, and hides the webhook's URL", async () => {
  const deliveries = await sendTestAlerts(access, 'o"neil, ann@laptop');
  assert.deepEqual(
    deliveries.map(({ balancer, channel, error = "sent" }) => `${balancer} ${channel} ${error.split(": ").at(-1)}`),
    [
      "dev-lb-dc1 email connection refused",
      "dev-lb-dc1 webhook connection refused",
      "dev-lb-dc2 email connection refused",
      "dev-lb-dc2 webhook sent",
      "dev-lb-dc3 monitoring No route to host",
    ],
  );
  assert.doesNotMatch(JSON.stringify(deliveries), /s3cret/);
  assert.match(
    await access.run("dev-lb-dc2", "cat /srv/received"),
    /"customer":"dev".*test from dev-lb-dc2, requested by o\\"neil, ann/,
  );
});

test("Chromium shows the alerts, and the day of the Prometheus that recorded it", async () => {
  const history = await readMetricHistory(access, NOW);
  assert.ok("series" in history, JSON.stringify(history));
  const status = {
    ...summarizeStatus(CLUSTER, createHealthyObservations(CLUSTER), NOW),
    alerts: await readAlerts(access),
  };
  const html = renderStatusPage({ stack: "dev", now: NOW, status, sections: listStatusSections(status, NOW), history });
  assert.equal(/class="line" d="([^"]*)/.exec(html)![1]!.match(/M/g)!.length, 2, "the missing hour is a gap");
  for (const { text, ...layout } of await inspectInChromium(html)) {
    assert.deepEqual(layout, { overflow: 0, activeElements: 0, lines: 10 });
    assert.ok(text.includes(HOSTILE_TEXT));
    assert.match(text, /needs attention.*8[23]\dK\s+requests in 24 hours\s+10%.*recorded by dev-lb-dc2/s);
    assert.deepEqual(text.match(/(?<=peak ).*/g), [
      "10/s",
      "1/s",
      "40 ms",
      "25%",
      "60%",
      "80%",
      "30",
      "197",
      "2 MiB",
      "3 GiB",
    ]);
  }
});

test("without Prometheus, the alerts are unknown instead of absent", async () => {
  for (const machine of balancers.values()) await machine.output("systemctl stop prometheus");
  assert.match(formatAlerts(await readAlerts(access)), /UNKNOWN.*dev-lb-dc1: .* 9090: Connection refused/);
  assert.ok("error" in (await readMetricHistory(access, NOW)));
  await assert.rejects(silence("dc1"), /does not answer on any load balancer/);
});
