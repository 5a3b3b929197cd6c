import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { FirewallRule, FirewallZone } from "../../../../../core/plan/firewall.ts";
import { DATABASE_ENGINES } from "../../../../../core/tiers/database/engines.ts";
import type { Plan } from "../../../../../core/plan/plan.ts";
import { dualStack, fullFeaturedStack } from "../../../../support/specs.ts";
import { testPlanMutation, removeFirst, findPlanProblems } from "../planMutations.ts";

type Layer = "flows" | "cloudFlows";

function findRule(plan: Plan, layer: Layer, zone: FirewallZone, which: Partial<FirewallRule>): FirewallRule {
  return plan.firewall[layer][zone]!.find((each) => matches(each, which))!;
}

function removeRule(plan: Plan, layer: Layer, zone: FirewallZone, which: Partial<FirewallRule>): void {
  removeFirst(plan.firewall[layer][zone]!, (each) => matches(each, which));
}

function matches(each: FirewallRule, which: Partial<FirewallRule>): boolean {
  return Object.entries(which).every(([key, value]) => each[key as keyof FirewallRule] === value);
}

describe("the firewall of the load balancers", () => {
  testPlanMutation(
    "detects a service port that the server firewall blocks",
    dualStack(),
    (plan) => removeRule(plan, "flows", "lb-external", { family: "ipv6", port: 443 }),
    "services.web.https",
    /the servers' firewall \(lb-external\) does not allow ipv6 tcp 443 from anybody/,
  );
  testPlanMutation(
    "detects a service port that the security group blocks",
    dualStack(),
    (plan) => removeRule(plan, "cloudFlows", "lb-external", { family: "ipv6", port: 443 }),
    "services.web.https",
    /the cloud's security group \(lb-external\) does not allow ipv6 tcp 443/,
  );
  testPlanMutation(
    "detects a public service port that is open to only one network",
    dualStack(),
    (plan) => (findRule(plan, "flows", "lb-external", { family: "ipv4", port: 80 }).from = ["203.0.113.0/24"]),
    "services.web.http",
    /allows ipv4 tcp 80 from 203\.0\.113\.0\/24, but should allow it from anybody only/,
  );
  testPlanMutation(
    "detects an open port that no service uses",
    fullFeaturedStack(),
    (plan) =>
      plan.firewall.flows["lb-external"].push({
        family: "ipv4",
        protocol: "tcp",
        port: 8080,
        from: [],
        why: "forgotten",
      }),
    "(firewall)",
    /the servers' firewall \(lb-external\) allows ipv4 tcp 8080, which no service needs/,
  );
  testPlanMutation(
    "detects a VRRP rule that omits a load balancer",
    dualStack(),
    (plan) => findRule(plan, "flows", "lb-external", { family: "ipv6", protocol: "vrrp" }).from.pop(),
    "datacenters",
    /does not allow ipv6 vrrp from 2001:db8:45:d::1/,
  );
  testPlanMutation(
    "detects a missing VRRP rule on the internal network",
    dualStack(),
    (plan) => removeRule(plan, "flows", "lb-internal", { protocol: "vrrp" }),
    "datacenters",
    /\(lb-internal\) does not allow ipv4 vrrp/,
  );
  testPlanMutation(
    "detects VRRP that is allowed from any source",
    dualStack(),
    (plan) => (findRule(plan, "flows", "lb-external", { family: "ipv4", protocol: "vrrp" }).from = []),
    "datacenters",
    /allows ipv4 vrrp from anybody, but should allow it from .* only/,
  );
  testPlanMutation(
    "detects VRRP that is allowed from the wrong security group",
    dualStack(),
    (plan) => (findRule(plan, "cloudFlows", "lb-external", { family: "ipv4", protocol: "vrrp" }).fromZone = "app"),
    "datacenters",
    /the cloud's security group \(lb-external\) allows ipv4 vrrp from 198\.51\.100\.33/,
  );
  testPlanMutation(
    "detects SSH that is allowed from any source",
    fullFeaturedStack(),
    (plan) => (findRule(plan, "flows", "lb-external", { family: "ipv4", port: 22 }).from = []),
    "ssh.allowedFrom",
    /tcp 22 from anybody, but should allow it from 198\.51\.100\.0\/24 only/,
  );
  testPlanMutation(
    "detects a metrics port that is open to any source",
    fullFeaturedStack(),
    (plan) => (findRule(plan, "cloudFlows", "lb-external", { family: "ipv6", port: 8404 }).from = []),
    "monitoring.from",
    /tcp 8404 from anybody, but should allow it from 2001:db8:ffff::\/48 only/,
  );
  testPlanMutation(
    "detects a blocked database frontend",
    dualStack(),
    (plan) => removeRule(plan, "flows", "lb-internal", { port: 3306 }),
    "database.port",
    /tcp 3306/,
  );
  testPlanMutation(
    "detects a security group that blocks the gateway's forwarded traffic",
    dualStack(),
    (plan) => removeRule(plan, "cloudFlows", "lb-internal", { protocol: "any" }),
    "internal.cidr",
    /does not allow ipv4 any/,
  );
  testPlanMutation(
    "detects masquerading of the wrong network",
    dualStack(),
    (plan) => (plan.firewall.masquerade = "198.51.100.0/25"),
    "internal.cidr",
    /masquerade 198\.51\.100\.0\/25/,
  );
});

describe("the firewall of the internal servers", () => {
  test("allows exactly what each database engine, its read port and a store need", () => {
    for (const engine of Object.keys(DATABASE_ENGINES))
      assert.deepEqual(
        findPlanProblems(dualStack({ database: { engine, readPort: 6000 }, stores: { redis: {} } })),
        [],
      );
  });
  testPlanMutation(
    "detects a blocked application port",
    fullFeaturedStack(),
    (plan) => removeRule(plan, "flows", "app", { port: 9000 }),
    "appServers.backend.port",
    /the servers' firewall \(app\) does not allow ipv4 tcp 9000/,
  );
  testPlanMutation(
    "detects an application port that one load balancer cannot reach",
    dualStack(),
    (plan) => findRule(plan, "flows", "app", { port: 8080 }).from.shift(),
    "appServers.app.port",
    /tcp 8080 from 198\.51\.100\.11/,
  );
  testPlanMutation(
    "detects that application servers cannot copy releases from each other",
    dualStack(),
    (plan) => removeRule(plan, "cloudFlows", "app", { port: 9201 }),
    "appServers",
    /cloud's security group \(app\) does not allow ipv4 tcp 9201 from 198\.51\.100\.3[123]/,
  );
  testPlanMutation(
    "detects a security group that blocks MariaDB",
    dualStack(),
    (plan) => removeRule(plan, "cloudFlows", "database", { port: 3306 }),
    "database",
    /cloud's security group \(database\) does not allow ipv4 tcp 3306/,
  );
  testPlanMutation(
    "detects a database health check port that load balancers cannot reach",
    dualStack(),
    (plan) => removeRule(plan, "flows", "database", { port: 9200, why: "health check of Galera" }),
    "database",
    /tcp 9200 from 198\.51\.100\.1[123]/,
  );
  testPlanMutation(
    "detects a rule that trusts the gateways' security group, which forwards traffic from any source",
    dualStack(),
    (plan) => Object.assign(findRule(plan, "cloudFlows", "database", { port: 22 }), { fromZone: "lb-internal" }),
    "database",
    /cloud's security group \(database\) allows ipv4 tcp 22 from 0\.0\.0\.0\/1, 128\.0\.0\.0\/2, 192\.0\.0\.0\/3, but should allow it from .* only/,
  );
  testPlanMutation(
    "detects blocked traffic between database nodes",
    dualStack(),
    (plan) => removeRule(plan, "flows", "database", { port: 4567, protocol: "udp" }),
    "database.engine",
    /ipv4 udp 4567/,
  );
  testPlanMutation(
    "detects database access that bypasses the load balancers",
    dualStack(),
    (plan) => findRule(plan, "flows", "database", { port: 3306 }).from.push("198.51.100.31"),
    "database",
    /tcp 3306 from 198\.51\.100\.31, but should allow it from .* only/,
  );
});
