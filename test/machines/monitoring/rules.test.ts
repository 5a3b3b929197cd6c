import assert from "node:assert/strict";
import { after, test } from "node:test";
import { renderPrometheusYaml } from "../../../core/tiers/monitoring/render/monitoringFiles.ts";
import { ALERT_RULES, buildRuleGroups, UNCHECKED_PROBES } from "../../../core/tiers/monitoring/rules.ts";
import { OverlayRoot } from "../../daemons/harness/overlayRoot.ts";
import { findImage, OS_RELEASE } from "../harness/image.ts";
import { HEALTHY_CLUSTER, RULE_CASES, type Series } from "./ruleCases.ts";

const root = new OverlayRoot(findImage(OS_RELEASE));
root.write("/rules.yml", renderPrometheusYaml({ groups: buildRuleGroups(["email", "webhook"]) }));
after(() => root.remove());

/**
 * Returns the series of a healthy cluster, and of one that has the fault from minute 2 or from the start. A faulty value
 * with spaces is a whole sequence.
 */
function buildClusters(fault: Series, minutes: number, isFromStart = false): object[] {
  const repeat = (value: string, times: number): string => (value === "_" ? "stale stale" : `${value}x${times}`);
  return Object.entries(HEALTHY_CLUSTER).flatMap(([series, healthy]) => {
    const faulty = Object.entries(fault).find(([pattern]) => new RegExp(pattern).test(series))?.[1];
    const good = repeat(healthy, minutes);
    const start = isFromStart ? "" : `${repeat(healthy, 1)} `;
    const bad = faulty === undefined ? good : start + (faulty.includes(" ") ? faulty : repeat(faulty, minutes));
    return Object.entries({ good, bad }).map(([customer, values]) => ({
      series: series.replace("{", `{customer="${customer}",`),
      values,
    }));
  });
}

/** Expects that exactly these alerts have fired by that minute, all in the broken cluster. */
function expectFired(minute: number, ...alerts: string[]): object {
  return {
    expr: 'group by (customer, alertname) (count_over_time(ALERTS{alertstate="firing",alertname!="Heartbeat"}[1d]))',
    eval_time: `${minute}m`,
    exp_samples: alerts.map((alert) => ({ labels: `{customer="bad",alertname="${alert}"}`, value: 1 })),
  };
}

function assertPromtoolPasses(group: object, interval = "1m"): void {
  const order = buildRuleGroups().map(({ name }) => name);
  const settings = { rule_files: ["/rules.yml"], evaluation_interval: interval, group_eval_order: order };
  root.write("/test.yml", JSON.stringify({ ...settings, tests: [{ interval: "1m", ...group }] }));
  const { status, output } = root.run("promtool test rules /test.yml");
  assert.equal(status, 0, output);
}

test("every rule has a case", () => {
  assert.deepEqual([...new Set(RULE_CASES.map(({ alert }) => alert))], Object.keys(ALERT_RULES));
});

for (const { alert, minute, fault, labels, summary } of RULE_CASES) {
  test(`only ${alert} fires, and only for the broken cluster: ${summary}`, () => {
    const { severity, command } = ALERT_RULES[alert]!;
    const expected = {
      exp_labels: { customer: "bad", severity, ...labels },
      exp_annotations: { summary, command: command.replaceAll(/<(\w+)>/g, (_, name: string) => labels[name]!) },
    };
    assertPromtoolPasses({
      input_series: buildClusters(fault, minute),
      alert_rule_test: [{ alertname: alert, eval_time: `${minute}m`, exp_alerts: [expected] }],
      promql_expr_test: [expectFired(2), expectFired(minute, alert)],
    });
  });
}

test("servers that are still being set up are reported only after an hour", () => {
  const fault = { '^up.*instance="(db|app)': "0", 'instance="(db|app)': "_", server_status: "1", backend_status: "0" };
  assertPromtoolPasses({
    input_series: buildClusters(fault, 72, true),
    promql_expr_test: [expectFired(59), expectFired(72, "ServerDown", "BackendDown", "NoWriter")],
  });
});

test("the HAProxy and VIP rules work without node exporters, as on existing hosts", () => {
  const fault = {
    "^up.*haproxy.*lb1": "0",
    "server_status.*readers": "1",
    "backend_status.*web": "0",
    probe_success: "0",
  };
  assertPromtoolPasses({
    input_series: buildClusters(fault, 8).filter(
      (each) => !/ha-cluster-(node|alertmanager|url)/.test(JSON.stringify(each)),
    ),
    promql_expr_test: [expectFired(8, "HaproxyDown", "BackendServerDown", "BackendDown", "VipUnreachable")],
  });
});

const DEAD_SERVER = { "^up.*db2": "0", 'instance="db2"': "_" };

// The faults begin at minute 2. The rest of the promised time is for a scrape, an evaluation and the delivery.
test("an outage fires after 45 seconds, and a dead server after three minutes", () => {
  const fault = { "backend_status.*writer": "0", status_code: "502", "success.*:80": "0", ...DEAD_SERVER };
  const outages = ["NoWriter", "ServiceDown", "VipUnreachable"];
  const at = (time: string, ...alerts: string[]) => ({ ...expectFired(0, ...alerts), eval_time: time });
  assertPromtoolPasses(
    {
      input_series: buildClusters(fault, 5),
      promql_expr_test: [at("2m30s"), at("2m45s", ...outages), at("5m", ...outages, "ServerDown")],
    },
    "15s",
  );
});

test("a server that announced its stop has a quarter of an hour, but only until it is back", () => {
  assertPromtoolPasses({
    input_series: buildClusters({ "planned_stop.*db2": "1 stale", ...DEAD_SERVER, "^up.*db2": "1 0x20" }, 20),
    promql_expr_test: [expectFired(16), expectFired(18, "ServerDown")],
  });
  assertPromtoolPasses({
    input_series: buildClusters({ "planned_stop.*db2": "1 stale 0 stale", "^up.*db2": "1 0 1 0x5" }, 8),
    promql_expr_test: [expectFired(8, "ServerDown")],
  });
});

test("a floating IP that the cloud doesn't hairpin is not checked, and raises no alert", () => {
  assertPromtoolPasses({
    input_series: buildClusters({ floating: "0" }, 70, true).filter((each) => JSON.stringify(each).includes("bad")),
    promql_expr_test: [
      expectFired(70),
      {
        expr: UNCHECKED_PROBES,
        eval_time: "70m",
        exp_samples: ["", ',url="https://www/"'].map((url) => ({
          labels: `{endpoint="203.0.113.1:443"${url}}`,
          value: 0,
        })),
      },
    ],
  });
});

test("the 503s of a service in maintenance raise no alert", () => {
  assertPromtoolPasses({
    input_series: buildClusters({ maintenance: "1", status_code: "503", "5xx": "200+200" }, 12),
    promql_expr_test: [expectFired(12)],
  });
});

test("a new VIP has 15 minutes to become reachable", () => {
  assertPromtoolPasses({
    input_series: buildClusters({ "probe.*lb1.*IPv6": "0" }, 17, true),
    promql_expr_test: [expectFired(14), expectFired(17, "VipUnreachable")],
  });
});

test("a gap that one check sees during a change of backup node is not reported", () => {
  assertPromtoolPasses({
    input_series: buildClusters({ "recovery_gap.*db1": "1x9 0x20", "recovery_gap.*db2": "0x4 1x9 0x15" }, 30),
    promql_expr_test: [expectFired(30)],
  });
});

const HEARTBEAT_CASES: [title: string, fault: Series, hasHeartbeat: boolean][] = [
  ["every receiver fails", { notifications_failed: "3+2" }, false],
  ["the mail login and the webhook fail", { mail_server_failing: "1", "notifications_failed.*webhook": "2+2" }, false],
  ["one receiver works", { "notifications_failed.*email": "3+2" }, true],
  ["one load balancer delivers", { "notifications_failed.*lb1": "3+2", "mail_server_failing.*lb1": "1" }, true],
  ["mail and the heartbeat itself fail", { mail_server_failing: "1", "notifications_failed.*webhook": "1+0.5" }, true],
  ["the receivers work again", { notifications_failed: "3+2x3 9x10" }, true],
];

for (const [title, fault, hasHeartbeat] of HEARTBEAT_CASES)
  test(`the heartbeat ${hasHeartbeat ? "runs" : "stops"} when ${title}`, () => {
    const customers = hasHeartbeat ? ["good", "bad"] : ["good"];
    const expected = customers.map((customer) => ({ exp_labels: { customer } }));
    assertPromtoolPasses({
      input_series: buildClusters(fault, 12),
      alert_rule_test: [{ alertname: "Heartbeat", eval_time: "12m", exp_alerts: expected }],
    });
  });
