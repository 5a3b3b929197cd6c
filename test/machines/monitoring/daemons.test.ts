import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { formatAlerts } from "../../../commands/alerts/formatAlerts.ts";
import { until } from "../../../clients/process/poll.ts";
import { createPlan, type Plan } from "../../../core/plan/plan.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderServerFiles } from "../../../core/push/render/serverFiles.ts";
import { renderFloatingIpTargets } from "../../../core/tiers/monitoring/render/monitoringFiles.ts";
import { renderServerSecrets } from "../../../core/push/render/secrets.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import { FLOATING_IP_TARGETS_FILE, TEST_ALERT } from "../../../core/tiers/monitoring/monitoring.ts";
import type { AlertReceivers } from "../../../core/tiers/monitoring/schema.ts";
import { readAlerts } from "../../../commands/alerts/readAlerts.ts";
import { RecordingReceivers } from "../../support/alertReceivers.ts";
import { SAMPLES } from "../../support/samples.ts";
import { SlowAppServer } from "../harness/app.ts";
import { assertDone, ExternalClient, untilMaster } from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { RENDERED_APP_ADDRESS, RENDERED_VIPS, testNetworkSpec } from "../harness/rendered.ts";
import { repackAndPurgeScript } from "../harness/repository.ts";
import { Site } from "../harness/site.ts";
import { Pebble } from "../harness/pebble.ts";

/* Each test continues from the state that the previous one left. */

const CLIENT_ADDRESS = "203.0.113.58";
const DAEMONS = ["prometheus", "prometheus-alertmanager", "prometheus-blackbox-exporter", "prometheus-node-exporter"];
const UNREACHABLE_CA = {
  domains: ["www.example.com"],
  email: "ops@example.com",
  directory: `https://${CLIENT_ADDRESS}/dir`,
};
const BALANCERS = createPlan(testNetworkSpec()).loadBalancers.toReversed();

let site: Site, client: ExternalClient, app: SlowAppServer, receivers: RecordingReceivers;
let lb1: Machine, lb2: Machine;

before(async () => {
  site = Site.open();
  client = ExternalClient.create(site);
  app = await SlowAppServer.start(site, RENDERED_APP_ADDRESS);
  receivers = new RecordingReceivers(CLIENT_ADDRESS, (...command) => client.wrapCommand(...command));
  lb1 = await site.boot("lb1", ["external", "internal"]);
  lb2 = await site.boot("lb2", ["external", "internal"]);
  const pebble = await Pebble.start(site);
  for (const machine of [lb1, lb2]) await pebble.prepareClient(machine);
  await lb1.output(
    `apt-get update && apt-get install -y --no-install-recommends lego\n${repackAndPurgeScript(...DAEMONS)}userdel prometheus || :`,
  );
});
after(() => {
  receivers.stop();
  app.stop();
  site.close();
});

/** The cluster counts as routed, so that Prometheus looks for floating IPs. */
function planCluster(alerts?: AlertReceivers): Plan {
  const monitoring = alerts ? { alerts, from: [CLIENT_ADDRESS], exposeServers: true } : {};
  const plan = createPlan(testNetworkSpec({ monitoring, certificates: { www: { acme: UNREACHABLE_CA } } }));
  return { ...plan, external: { ...plan.external, routed: { floatingIps: {} } } };
}

async function deploy(machine: Machine, alerts?: AlertReceivers): Promise<string> {
  const plan = planCluster(alerts);
  const node = plan.loadBalancers.find(({ id }) => id.endsWith(machine.name.at(-1)!))!;
  const secrets = renderServerSecrets(
    plan,
    node,
    { root: "root", certificateKeys: {}, alerts },
    new DerivedSecrets("root"),
  );
  assertDone(await machine.push("load-balancer", "secrets", bundleFiles(secrets)));
  const result = await machine.push("load-balancer", "files", bundleFiles(renderServerFiles(plan, node, SAMPLES)));
  assertDone(result);
  return result.text;
}

const waitForOutput = (machine: Machine, script: string, pattern: RegExp): Promise<string> =>
  until(
    `${script} to print ${pattern.source}`,
    () => machine.output(script),
    (text) => pattern.test(text),
    { seconds: 120, intervalMs: 1000 },
  );

const sendTestAlert = (machine: Machine, id: string): Promise<string> =>
  waitForOutput(
    machine,
    `amtool --alertmanager.url=http://127.0.0.1:9093 alert add alertname=${TEST_ALERT} customer=dev id=${id} --annotation=summary=Hello`,
    /^/,
  );

async function collectMetrics(machine: Machine): Promise<string> {
  await machine.output("systemctl start ha-cluster-metrics-health ha-cluster-metrics-slow");
  return client.get(`http://${BALANCERS[0]!.external.ipv4}:8404/servers/dev-lb-dc${machine.name.at(-1)!}/metrics`, 10);
}

test("a push installs the packages, and the Alertmanagers form a cluster that delivers an alert", async () => {
  assert.match(await deploy(lb1, receivers.settings), /installed prometheus-node-exporter prometheus /);
  await untilMaster(lb1, RENDERED_VIPS);
  // This one is already running when it gets alerts.
  await deploy(lb2);
  await deploy(lb2, receivers.settings);
  await waitForOutput(lb1, "curl -s 127.0.0.1:9093/metrics | grep ^alertmanager_cluster_members", / 2$/);
  await sendTestAlert(lb1, "1");
  const count = () => Promise.resolve([receivers.mails.length, receivers.listCalls("webhook").length]);
  await until("a mail and a webhook call", count, (counts) => counts.every(Boolean), { seconds: 60 });
  assert.match(receivers.mails[0]!, /^Subject: \[dev\] FIRING: TestAlert$[^]*^Hello$/m);
});

test("the service's URL is requested on both families, and an unreachable floating IP is not checked", async () => {
  const plan = planCluster(receivers.settings);
  const targets = renderFloatingIpTargets(plan, plan.loadBalancers[1]!, { [RENDERED_VIPS[0]!]: CLIENT_ADDRESS });
  assertDone(await lb2.run(`cat >${FLOATING_IP_TARGETS_FILE}`, targets));
  const query = (expr: string) => `promtool query instant http://127.0.0.1:9090 '${expr}'`;
  await waitForOutput(lb2, query('sum(ha_cluster:probe_checked{job="ha-cluster-vip"})'), /=> 8 /);
  await waitForOutput(lb2, query('count(probe_http_status_code{url="https://www.example.com/"} == 200)'), /=> 2 /);
  const access = { balancers: ["lb2"], run: (_: string, script: string) => lb2.output(script) };
  await until(
    "the floating IP to be listed",
    async () => formatAlerts(await readAlerts(access)).replace(/^[^]*Not checked.*\n/, ""),
    // Port 80 only redirects, so it has no URL.
    (text) => text === `  https://www.example.com/ at ${CLIENT_ADDRESS}:443\n  ${CLIENT_ADDRESS}:80`,
    { seconds: 60, intervalMs: 1000 },
  );
});

test("only monitoring.from can read a server's metrics, and no other port is open to it", async () => {
  const metrics = await collectMetrics(lb2);
  assert.match(metrics, /^node_textfile_scrape_error 0$/m);
  assert.match(metrics, /^ha_cluster_healthy 1$/m);
  assert.match(metrics, /^ha_cluster_mail_server_failing 0$/m);
  assert.match(metrics, /^ha_cluster_certificate_renewal_failing\{name="www"\} 1$/m);
  assert.match(metrics, /^node_filesystem_avail_bytes.*mountpoint="\/"/m);
  const { internal, external } = BALANCERS[0]!;
  const readStatus = (path: string) => lb2.output(`curl -s -o /dev/null -w '%{http_code}' ${internal}:8404${path}`);
  assert.deepEqual([await readStatus("/metrics"), await readStatus("/servers/dev-lb-dc1/metrics")], ["200", "404"]);
  const closed = ["8404/servers/other", 9090, 9093, 9100, 9115].map((each) =>
    client.get(`http://${external.ipv4}:${each}/metrics`, 1),
  );
  assert.equal((await Promise.all(closed)).join(""), "");
});

test("a pending security update keeps the time at which it was first seen", async () => {
  const pattern = /^ha_cluster_security_updates_since_timestamp_seconds (.*)/m;
  const read = async () => Number(pattern.exec(await collectMetrics(lb1))![1]);
  assert.equal(await read(), 0);
  await lb1.output(`cd /root/repository && sed -i 's/^Version: /&9:/' Packages &&
    printf 'Label: Debian-Security\\nSuite: stable-security\\nSHA256:\\n %s %s Packages\\n' $(sha256sum <Packages | cut -c 1-64) $(stat -c %s Packages) >Release && apt-get update`);
  assert.ok((await read()) > 0);
  await lb1.output("sed -i 's/^[0-9]*/1000/' /var/lib/ha-cluster/security-updates && apt-get update");
  assert.equal(await read(), 1000);
});

test("a server that leaves service waits until Prometheus knows, and takes that back when it returns", async () => {
  const query = `promtool query instant http://127.0.0.1:9090 'ha_cluster_planned_stop{server="dev-lb-dc2"}'`;
  await lb2.output("/opt/ha-cluster/farewell.sh load-balancer");
  assert.match(await lb1.output(query), /=> 1 /);
  await deploy(lb2, receivers.settings);
  assert.match(await collectMetrics(lb2), /^ha_cluster_planned_stop 0$/m);
});

test("a daemon that can't start neither fails a push nor moves the VIPs, and no URL is logged", async () => {
  const history = await lb1.output("cat /var/lib/ha-cluster/failovers");
  await lb1.output(`systemctl stop prometheus && mkdir /run/systemd/system/prometheus.service.d &&
    printf '[Service]\\nRestart=no\\nExecStartPre=/bin/false\\n' >/run/systemd/system/prometheus.service.d/fail.conf && systemctl daemon-reload`);
  assert.match(await deploy(lb1, { webhook: `http://${CLIENT_ADDRESS}:8026/secret-webhook` }), /monitoring: WARNING/);
  assert.equal(await lb1.output("cat /var/lib/ha-cluster/failovers"), history);
  await sendTestAlert(lb1, "2");
  assert.doesNotMatch(
    await waitForOutput(lb1, "journalctl -u prometheus-alertmanager", /8026: connect/),
    /secret-webhook/,
  );
});

test("a crash counts as a failover, and a handover doesn't", async () => {
  await lb1.output("touch /run/ha-cluster/maintenance");
  await untilMaster(lb2, RENDERED_VIPS);
  assert.match(
    await collectMetrics(lb1),
    /^ha_cluster_problem.*marked for maintenance[^]*^ha_cluster_problem.*renewal/m,
  );
  await lb1.output("rm /run/ha-cluster/maintenance");
  await waitForOutput(lb1, "nft list set inet ha_cluster_relay draining | grep elements || echo drained", /drained/);
  assert.match(await collectMetrics(lb2), /^ha_cluster_failover_timestamp_seconds 0$/m);
  lb2.powerOff();
  await until(
    "the failover metric",
    () => collectMetrics(lb1),
    (text) => /^ha_cluster_failover_timestamp_seconds [1-9]/m.test(text),
  );
});

test("removing the keys stops and disables everything, and deletes the secrets and the metrics", async () => {
  await deploy(lb1);
  const leftovers = await lb1.output(`systemctl list-units --no-legend 'prometheus*' 'ha-cluster-metrics*'
    find /etc/systemd/system /etc/ha-cluster /var/lib/ha-cluster-* -name '*prometheus*' -o -name '*alertmanager*' -o -name '*metrics*' || :`);
  assert.equal(leftovers, "");
});
