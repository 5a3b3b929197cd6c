import assert from "node:assert/strict";
import { test } from "node:test";
import { describePlan } from "../../../../core/plan/describe.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { describeScrapeTargets } from "../../../../commands/prometheus/describeScrapeTargets.ts";
import { specOf, stackOnExistingHosts } from "../../../support/specs.ts";

function describeExistingHosts(monitoring: object) {
  const plan = createPlan(specOf(stackOnExistingHosts("debian-12", { monitoring })));
  return describeScrapeTargets("acme", describePlan(plan), { machines: [] });
}

test("existing hosts offer HAProxy in the family of monitoring.from, and each VIP", () => {
  const { servers, balancers, vips } = describeExistingHosts({ from: ["2001:db8:9::9"] });
  assert.deepEqual(servers, []);
  assert.match(balancers.map(({ endpoint }) => endpoint).join(" "), /^(\[2001:db8:[\w:]+\]:8404 ?){2,3}$/);
  assert.deepEqual(
    vips.map(({ endpoint }) => endpoint),
    ["203.0.113.100:80", "[2001:db8:45:67bb::1]:80"],
  );
});

test("existing hosts need monitoring.from, and refuse the keys that install exporters", () => {
  assert.throws(() => describeExistingHosts({}), /monitoring\.from/);
  for (const monitoring of [{ exposeServers: true }, { alerts: { webhook: "https://acme.example/" } }])
    assert.throws(() => describeExistingHosts(monitoring), /not available on existing hosts/);
});
