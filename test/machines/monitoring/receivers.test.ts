import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test, type TestContext } from "node:test";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import { quoteForShell } from "../../../core/base/shell.ts";
import { validateAndPlan } from "../../../core/plan/load.ts";
import { renderMonitoringFiles } from "../../../core/tiers/monitoring/render/monitoringFiles.ts";
import { ALERTMANAGER_CONFIG_FILE, renderReceiverFiles } from "../../../core/tiers/monitoring/alertmanager.ts";
import { PROMETHEUS_CONFIG_FILE } from "../../../core/tiers/monitoring/monitoring.ts";
import { listReceivers } from "../../../core/tiers/monitoring/receivers.ts";
import type { AlertReceivers } from "../../../core/tiers/monitoring/schema.ts";
import { BLACKBOX_CONFIG_FILE } from "../../../core/tiers/monitoring/units.ts";
import type { Daemon } from "../../daemons/harness/daemon.ts";
import { OverlayRoot } from "../../daemons/harness/overlayRoot.ts";
import { dualStack } from "../../support/specs.ts";
import { findImage } from "../harness/image.ts";
import { MOCK_HOSTS, MOCK_SETTINGS, type MockMessage } from "./mockSettings.ts";

const SUMMARY = `<!channel> it's "5 > 3" & *more* {{ . }}`;
const POLLING = { seconds: 90, intervalMs: 1000 };

/** A release's Alertmanager with the rendered files, and the mocks, in a network namespace that has only loopback. */
class AlertingHost {
  private readonly root: OverlayRoot;
  private readonly alertmanager: Daemon;
  private readonly children: ChildProcess[] = [];
  private output = "";

  constructor(t: TestContext, release: string, alerts: AlertReceivers, editConfig = (text: string) => text) {
    const { plan, secrets } = validateAndPlan(dualStack({ image: release, monitoring: { alerts } }), "dev", new Date());
    const node = plan!.loadBalancers[0]!;
    const root = (this.root = new OverlayRoot(findImage(release)));
    for (const { path, text } of [...renderMonitoringFiles(plan!, node), ...renderReceiverFiles(secrets!.alerts!)])
      root.write(path, path === ALERTMANAGER_CONFIG_FILE ? editConfig(text) : text);
    root.write("/etc/hosts", `127.0.0.1 ${MOCK_HOSTS.join(" ")}\n`);
    const names = MOCK_HOSTS.map((name) => `DNS:${name}`).join();
    const { output } = root.run(
      `openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=mock -addext subjectAltName=${names} -keyout /key -out /certificate`,
    );
    assert.doesNotMatch(output, /error/i);
    root.write("/mock.pem", root.read("/key") + root.read("/certificate"));
    root.write("/etc/ssl/certs/ca-certificates.crt", root.read("/certificate"));
    this.alertmanager = root.start(
      `prometheus-alertmanager --config.file=${ALERTMANAGER_CONFIG_FILE} --storage.path=/data --cluster.listen-address=`,
      `ip address add ${node.internal} dev lo`,
    );
    t.after(async () => {
      const running = this.children.filter(({ exitCode }) => exitCode === null);
      await Promise.all(running.map((child) => new Promise((resolve) => child.on("exit", resolve).kill("SIGKILL"))));
      await this.alertmanager.stop();
      root.remove();
    });
  }

  async start(): Promise<void> {
    await this.waitForAnswer("127.0.0.1:9093/-/ready", /OK/);
    const mocks = [join(import.meta.dirname, "receiverMocks.ts"), this.root.hostPath("/mock.pem")];
    this.spawn(process.execPath, ...mocks);
    await this.waitForAnswer("-ki https://127.0.0.1", /404/);
  }

  startDaemon(command: string): void {
    this.spawn("chroot", this.root.hostPath("/"), "sh", "-c", `exec ${command} 2>>/log`);
  }

  listMessages(name?: string): MockMessage[] {
    const messages = this.output.split("\n").slice(0, -1);
    return messages.map((line) => JSON.parse(line) as MockMessage).filter(({ receiver }) => !name || receiver === name);
  }

  /** Posts an alert as Prometheus does. */
  post(server: string, severity: string, state: "firing" | "resolved"): void {
    const alert = {
      labels: { alertname: "ServerDown", customer: "dev", server, severity },
      annotations: { summary: SUMMARY, command: "ha-cluster verify" },
      startsAt: new Date(Date.now() - 60_000),
      endsAt: new Date(Date.now() + (state === "firing" ? 600_000 : -1000)),
    };
    this.curl(`--json ${quoteForShell(JSON.stringify([alert]))} 127.0.0.1:9093/api/v2/alerts`);
  }

  checkMailServer(): string {
    this.root.write("/check", readFileSync(join(ROOT, "core/tiers/monitoring/server/metrics-mail.sh"), "utf8"));
    const script = 'print_metric() { echo "$@"; }; print_problem() { echo "$3"; }; . /check; print_mail_slow_metrics';
    return this.alertmanager.runInNetwork(`chroot ${this.root.hostPath("/")} sh -c ${quoteForShell(script)}`);
  }

  waitForAnswer(args: string, pattern: RegExp, seconds = POLLING.seconds): Promise<string> {
    const poll = () => Promise.resolve(this.curl(args));
    return until(`${args} to match ${pattern.source}`, poll, (text) => pattern.test(text), { ...POLLING, seconds });
  }

  private curl(args: string): string {
    return this.alertmanager.runInNetwork(`curl -s --noproxy '*' ${args}`);
  }

  private spawn(...command: string[]): void {
    const network = `--net=/proc/${this.alertmanager.pid}/ns/net`;
    const child = spawn("nsenter", [network, ...command], { stdio: ["ignore", "pipe", "inherit"] });
    child.stdout.on("data", (chunk: Buffer) => (this.output += chunk.toString()));
    this.children.push(child);
  }
}

/** Returns a line such as "db1 resolved" for each message. */
const summarize = (messages: MockMessage[]): string[] =>
  messages.map(({ text }) => {
    const servers = new Set(text.match(/\bdb\d\b/g));
    return `${[...servers].join()} ${/RESOLVED|"resolved?"[,}]/.test(text) ? "resolved" : "firing"}`;
  });

async function assertEachReceiverGetsEachEventOnce(t: TestContext, release: string): Promise<void> {
  const { teams, ...others } = MOCK_SETTINGS;
  const alerts: AlertReceivers = { ...others, ...(release === "debian-13" && { teams }), criticalOnly: ["pagerduty"] };
  const host = new AlertingHost(t, release, alerts, (config) => config.replace('"30s"', '"1s"'));
  await host.start();
  const expected: string[] = [];
  const listExpected = (name: string) => expected.filter((line) => name !== "pagerduty" || !line.startsWith("db2"));
  const send = async (server: string, severity: string, state: "firing" | "resolved"): Promise<void> => {
    host.post(server, severity, state);
    expected.push(`${server} ${state}`);
    for (const name of listReceivers(alerts))
      await until(
        `${name} to get ${server} ${state}`,
        () => Promise.resolve(host.listMessages(name)),
        (messages) => messages.length >= listExpected(name).length,
        POLLING,
      );
  };
  await send("db1", "critical", "firing");
  await send("db2", "warning", "firing");
  await send("db1", "critical", "resolved");
  for (const state of ["firing", "resolved"] as const) {
    host.post("db1", "critical", "resolved"); // Prometheus repeats this for 15 minutes.
    await send("db3", "critical", state);
  }
  assert.deepEqual(
    host.listMessages().filter(({ error }) => error),
    [],
  );
  for (const name of listReceivers(alerts)) {
    const messages = host.listMessages(name);
    assert.deepEqual(summarize(messages), listExpected(name), name);
    for (const part of ["dev", "ServerDown", "*more* {{ . }}", "ha-cluster verify"])
      assert.ok(messages[0]!.text.includes(part), `${name} lacks "${part}": ${messages[0]!.text}`);
  }
  const [opened, closed, other] = host.listMessages("pagerduty").map(({ text }) => /dedup_key":"\w+/.exec(text)![0]);
  assert.ok(opened === closed && opened !== other, "each alert is an incident");
  assert.equal(host.checkMailServer(), "mail_server_failing 0\n");
}

async function assertHeartbeatStops(t: TestContext, release: string): Promise<void> {
  const { email, webhook, heartbeat } = MOCK_SETTINGS;
  const alerts = { email: { ...email, password: "wr0ng" }, webhook: `${webhook}-revoked`, heartbeat };
  const host = new AlertingHost(t, release, alerts);
  await host.start();
  assert.equal(host.checkMailServer(), "mail_server_failing 1\nLogin denied\n");
  host.startDaemon(`prometheus --config.file=${PROMETHEUS_CONFIG_FILE} --storage.tsdb.path=/metrics`);
  await until("a heartbeat", () => Promise.resolve(host.listMessages("heartbeat").length), Boolean, POLLING);
  host.post("db1", "critical", "firing");
  const active = await host.waitForAnswer("127.0.0.1:9093/api/v2/alerts", /^(?!.*"Heartbeat").*"db1"/, 400);
  assert.equal(active.match(/"alertname":"NotificationsFailing"/g)?.length, 2);
}

async function assertUrlIsProbed(t: TestContext, release: string): Promise<void> {
  const host = new AlertingHost(t, release, { webhook: MOCK_SETTINGS.webhook });
  await host.start();
  host.startDaemon(`prometheus-blackbox-exporter --config.file=${BLACKBOX_CONFIG_FILE}`);
  const probe = "127.0.0.1:9115/probe?module=url&target=https://127.0.0.1:443/&hostname=www.acme.example";
  await host.waitForAnswer(quoteForShell(probe), /^probe_http_status_code 404$/m);
}

describe("receivers", { concurrency: true }, () => {
  for (const release of ["debian-12", "debian-13"]) {
    test(`${release}: each receiver gets one valid message when an alert fires, and one when it is resolved`, (t) =>
      assertEachReceiverGetsEachEventOnce(t, release));
    test(`${release}: the heartbeat stops when the SMTP password is wrong and the webhook is revoked`, (t) =>
      assertHeartbeatStops(t, release));
    test(`${release}: a probe reports the status of a URL, whatever its certificate`, (t) =>
      assertUrlIsProbed(t, release));
  }
});
