import assert from "node:assert/strict";
import { after, test } from "node:test";
import { renderPrometheusYaml } from "../../../core/render/monitoring";
import { ALERT_RULES, buildRuleGroup } from "../../../core/tiers/monitoring/rules";
import { OverlayRoot } from "../../daemons/harness/overlayRoot";
import { findImage, OS_RELEASE } from "../harness/image";
import { HEALTHY_CLUSTER, RULE_CASES, type Series } from "./ruleCases";

const root = new OverlayRoot(findImage(OS_RELEASE));
root.write("/rules.yml", renderPrometheusYaml({ groups: [buildRuleGroup()] }));
after(() => root.remove());

/** Returns the series of a healthy cluster, and of one that has the fault from minute 2 or from the start. */
function buildClusters(fault: Series, minutes: number, isFromStart = false): object[] {
  const repeat = (value: string, times: number): string => (value === "_" ? "stale stale" : `${value}x${times}`);
  return Object.entries(HEALTHY_CLUSTER).flatMap(([series, healthy]) => {
    const faulty = Object.entries(fault).find(([pattern]) => new RegExp(pattern).test(series))?.[1];
    const good = repeat(healthy, minutes);
    const bad =
      faulty === undefined ? good : `${isFromStart ? "" : `${repeat(healthy, 1)} `}${repeat(faulty, minutes)}`;
    return Object.entries({ good, bad }).map(([customer, values]) => ({
      series: series.replace("{", `{customer="${customer}",`),
      values,
    }));
  });
}

/** Expects that exactly these alerts have fired by that minute, all in the broken cluster. */
function expectFired(minute: number, ...alerts: string[]): object {
  return {
    expr: 'group by (customer, alertname) (count_over_time(ALERTS{alertstate="firing"}[1d]))',
    eval_time: `${minute}m`,
    exp_samples: alerts.map((alert) => ({ labels: `{customer="bad",alertname="${alert}"}`, value: 1 })),
  };
}

function assertPromtoolPasses(group: object): void {
  root.write("/test.yml", JSON.stringify({ rule_files: ["/rules.yml"], tests: [{ interval: "1m", ...group }] }));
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
    "ha-cluster-(node|alertmanager)": "_",
    "^up.*haproxy.*lb1": "0",
    "server_status.*web": "1",
    "backend_status.*web": "0",
    probe_success: "0",
  };
  assertPromtoolPasses({
    input_series: buildClusters(fault, 20, true),
    promql_expr_test: [expectFired(20, "HaproxyDown", "BackendServerDown", "BackendDown", "VipUnreachable")],
  });
});
