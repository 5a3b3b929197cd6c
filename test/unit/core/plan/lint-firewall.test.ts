import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { FirewallRule, FirewallZone } from "../../../../core/plan/firewall";
import { ENGINES } from "../../../../core/tiers/database/engines";
import type { Plan } from "../../../../core/plan/plan";
import { dualStack, elaborate } from "../../../support/specs";
import { breaking, drop, problemsOf } from "./break";

type Layer = "flows" | "cloudFlows";

function flow(plan: Plan, layer: Layer, zone: FirewallZone, which: Partial<FirewallRule>): FirewallRule {
  return plan.firewall[layer][zone]!.find((each) => matches(each, which))!;
}

function close(plan: Plan, layer: Layer, zone: FirewallZone, which: Partial<FirewallRule>): void {
  drop(plan.firewall[layer][zone]!, (each) => matches(each, which));
}

function matches(each: FirewallRule, which: Partial<FirewallRule>): boolean {
  return Object.entries(which).every(([key, value]) => each[key as keyof FirewallRule] === value);
}

describe("the firewall of the load balancers", () => {
  breaking(
    "a service's port is closed on the machines",
    dualStack(),
    (plan) => close(plan, "flows", "lb-external", { family: "ipv6", port: 443 }),
    "services.web.https",
    /the servers' firewall \(lb-external\) does not allow ipv6 tcp 443 from anybody/,
  );
  breaking(
    "a service's port is closed in the cloud",
    dualStack(),
    (plan) => close(plan, "cloudFlows", "lb-external", { family: "ipv6", port: 443 }),
    "services.web.https",
    /the cloud's security group \(lb-external\) does not allow ipv6 tcp 443/,
  );
  breaking(
    "a service's port is open to some",
    dualStack(),
    (plan) => (flow(plan, "flows", "lb-external", { family: "ipv4", port: 80 }).from = ["203.0.113.0/24"]),
    "services.web.http",
    /allows ipv4 tcp 80 from 203\.0\.113\.0\/24, but should allow it from anybody only/,
  );
  breaking(
    "a port that no service has is open",
    elaborate(),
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
  breaking(
    "VRRP from a load balancer is left out",
    dualStack(),
    (plan) => flow(plan, "flows", "lb-external", { family: "ipv6", protocol: "vrrp" }).from.pop(),
    "datacenters",
    /does not allow ipv6 vrrp from 2001:db8:45:d::1/,
  );
  breaking(
    "VRRP inside is left out",
    dualStack(),
    (plan) => close(plan, "flows", "lb-internal", { protocol: "vrrp" }),
    "datacenters",
    /\(lb-internal\) does not allow ipv4 vrrp/,
  );
  breaking(
    "VRRP from anybody",
    dualStack(),
    (plan) => (flow(plan, "flows", "lb-external", { family: "ipv4", protocol: "vrrp" }).from = []),
    "datacenters",
    /allows ipv4 vrrp from anybody, but should allow it from .* only/,
  );
  breaking(
    "VRRP from another group of the cloud",
    dualStack(),
    (plan) => (flow(plan, "cloudFlows", "lb-external", { family: "ipv4", protocol: "vrrp" }).fromZone = "app"),
    "datacenters",
    /the cloud's security group \(lb-external\) allows ipv4 vrrp from 198\.51\.100\.33/,
  );
  breaking(
    "SSH from anybody",
    elaborate(),
    (plan) => (flow(plan, "flows", "lb-external", { family: "ipv4", port: 22 }).from = []),
    "ssh.allowedFrom",
    /tcp 22 from anybody, but should allow it from 198\.51\.100\.0\/24 only/,
  );
  breaking(
    "metrics for anybody",
    elaborate(),
    (plan) => (flow(plan, "cloudFlows", "lb-external", { family: "ipv6", port: 8404 }).from = []),
    "monitoring.from",
    /tcp 8404 from anybody, but should allow it from 2001:db8:ffff::\/48 only/,
  );
  breaking(
    "the database's frontend is closed",
    dualStack(),
    (plan) => close(plan, "flows", "lb-internal", { port: 3306 }),
    "database.port",
    /tcp 3306/,
  );
  breaking(
    "the cloud does not let through what the gateway passes on",
    dualStack(),
    (plan) => close(plan, "cloudFlows", "lb-internal", { protocol: "any" }),
    "internal.cidr",
    /does not allow ipv4 any/,
  );
  breaking(
    "masquerades another network",
    dualStack(),
    (plan) => (plan.firewall.masquerade = "198.51.100.0/25"),
    "internal.cidr",
    /masquerade 198\.51\.100\.0\/25/,
  );
});

describe("the firewall of the internal servers", () => {
  test("allows exactly what each database engine, its read port and a store need", () => {
    for (const engine of Object.keys(ENGINES))
      assert.deepEqual(problemsOf(dualStack({ database: { engine, readPort: 6000 }, stores: { redis: {} } })), []);
  });
  breaking(
    "an application's port is closed",
    elaborate(),
    (plan) => close(plan, "flows", "app", { port: 9000 }),
    "appServers.backend.port",
    /the servers' firewall \(app\) does not allow ipv4 tcp 9000/,
  );
  breaking(
    "a load balancer may not ask an application",
    dualStack(),
    (plan) => flow(plan, "flows", "app", { port: 8080 }).from.shift(),
    "appServers.app.port",
    /tcp 8080 from 198\.51\.100\.11/,
  );
  breaking(
    "an application server can't take its release from another",
    dualStack(),
    (plan) => close(plan, "cloudFlows", "app", { port: 9201 }),
    "appServers",
    /cloud's security group \(app\) does not allow ipv4 tcp 9201 from 198\.51\.100\.3[123]/,
  );
  breaking(
    "MariaDB is closed in the cloud",
    dualStack(),
    (plan) => close(plan, "cloudFlows", "database", { port: 3306 }),
    "database",
    /cloud's security group \(database\) does not allow ipv4 tcp 3306/,
  );
  breaking(
    "the health check of the database is closed to load balancers",
    dualStack(),
    (plan) => close(plan, "flows", "database", { port: 9200, why: "health check of Galera" }),
    "database",
    /tcp 9200 from 198\.51\.100\.1[123]/,
  );
  breaking(
    "the cloud names the group of gateways, whose ports pass on what anybody sends",
    dualStack(),
    (plan) => Object.assign(flow(plan, "cloudFlows", "database", { port: 22 }), { fromZone: "lb-internal" }),
    "database",
    /cloud's security group \(database\) allows ipv4 tcp 22 from 0\.0\.0\.0\/1, 128\.0\.0\.0\/2, 192\.0\.0\.0\/3, but should allow it from .* only/,
  );
  breaking(
    "the nodes can't reach each other",
    dualStack(),
    (plan) => close(plan, "flows", "database", { port: 4567, protocol: "udp" }),
    "database.engine",
    /ipv4 udp 4567/,
  );
  breaking(
    "applications reach the database past the load balancers",
    dualStack(),
    (plan) => flow(plan, "flows", "database", { port: 3306 }).from.push("198.51.100.31"),
    "database",
    /tcp 3306 from 198\.51\.100\.31, but should allow it from .* only/,
  );
});
