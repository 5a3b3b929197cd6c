import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { deployedLayout } from "../../../../core/diff/deployedLayout.ts";
import { NOTHING_DEPLOYED } from "../../../../core/config/slots.ts";
import { type ChangeCase, findChangeProblems, ACCEPTED_QUORUM_RISK, withoutPort } from "../../../support/changes.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { dualStack, type RawStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import type { StateResource } from "../../../../core/state/resources.ts";

function testAllowedChange(title: string, changed: ChangeCase): void {
  test(title, () => assert.deepEqual(findChangeProblems(changed), []));
}

describe("allowed changes to a running cluster", () => {
  testAllowedChange("an unchanged stack file", { now: dualStack() });
  testAllowedChange("adding a group whose name sorts first", { now: dualStack({ appServers: { api: {}, app: {} } }) });
  testAllowedChange("changing two router IDs at once", {
    now: dualStack({ vrrp: { routerIds: { ipv4: 61, ipv6: 62, internal: 53 } } }),
  });
  for (const port of ["lb-dc1-external", "lb-dc1-internal", "db-dc1-internal", "app-dc1-1-internal"])
    testAllowedChange(`an unchanged stack file while the port ${port} is missing`, {
      now: dualStack(),
      state: withoutPort(port),
    });
  testAllowedChange("changing a group's port", { now: dualStack({ appServers: { app: { port: 9000 } } }) });
  testAllowedChange("changing a flavor", { now: dualStack({ loadBalancers: { flavor: "m1.medium" } }) });
  testAllowedChange("renaming the stack", { now: dualStack(), stack: "prod" });
  testAllowedChange("renaming the customer, with the original name in clusterName", {
    now: dualStack({ customer: "acme", clusterName: "dev" }),
  });
  testAllowedChange("adding a third datacenter whose name sorts first", {
    before: dualStack({ datacenters: { dc1: {}, dc2: {} }, quorumRisk: ACCEPTED_QUORUM_RISK }),
    now: dualStack({ datacenters: { ams: {}, dc1: {}, dc2: {} } }),
  });
  testAllowedChange("removing the first datacenter, with its database listed in mayDelete", {
    now: dualStack({ datacenters: { dc2: {}, dc3: {} }, quorumRisk: ACCEPTED_QUORUM_RISK, mayDelete: ["db-dc1"] }),
  });
  testAllowedChange("adding a group together with a service that uses it", {
    now: dualStack({
      appServers: { app: {}, api: {} },
      services: { web: { http: 80, servers: "app" }, queue: { tcp: 5000, servers: "api" } },
    }),
  });
  testAllowedChange("renaming a group, with the original name in serversNamed", {
    now: dualStack({
      appServers: { web: { serversNamed: "app" } },
      services: { web: { http: 80, servers: "web" } },
    }),
  });
  for (const [what, changes] of [
    ["changing the database port", { database: { port: 3307 } }],
    ["changing the internal VIP", { internal: { cidr: "198.51.100.0/24", vip: "198.51.100.2" } }],
    ["changing all router IDs at once", { vrrp: { routerIds: { ipv4: 61, ipv6: 62, internal: 63 } } }],
  ] as const)
    testAllowedChange(what, { now: dualStack(changes) });
  testAllowedChange("changing the primary VIP", {
    before: dualStack({ vips: twoVips("www") }),
    now: dualStack({ vips: twoVips("api") }),
  });
  testAllowedChange("enabling IPv6", {
    before: dualStack({ ...withoutIpv6() }),
    now: dualStack(),
  });
  testAllowedChange("a larger internal network with the same first address", {
    now: dualStack({ internal: { cidr: "198.51.100.0/23", vip: "198.51.100.1" } }),
  });
  testAllowedChange("a larger internal network that starts at a lower address", {
    before: dualStack({ internal: { cidr: "198.51.100.128/25", vip: "198.51.100.129" } }),
    now: dualStack({ internal: { cidr: "198.51.96.0/20", vip: "198.51.100.129" } }),
  });
  testAllowedChange("shrinking the internal network back while the removed range is unused", {
    before: dualStack({ internal: { cidr: "198.51.100.0/23", builtAs: "198.51.100.0/24", vip: "198.51.100.1" } }),
    now: dualStack(),
  });
  testAllowedChange("any change before the first deployment", {
    now: dualStack({ customer: "other" }),
    state: () => [],
  });
  testAllowedChange("changing the database port before any application server exists", {
    now: dualStack({ database: { port: 3307 } }),
    state: (all) => all.filter(({ urn }) => !urn.includes("app-")),
  });
});

function twoVips(primary: string): RawStack {
  return {
    www: { ipv4: "203.0.113.100", ...(primary === "www" && { primary: true }) },
    api: { ipv4: "203.0.113.101", ...(primary === "api" && { primary: true }) },
  };
}

function withoutIpv6(): RawStack {
  return {
    external: { ipv4: { cidr: "203.0.113.0/24", gateway: "203.0.113.1" }, vipRanges: ["203.0.113.96/28"] },
    vips: { www: { ipv4: "203.0.113.100" } },
  };
}

test("a server that never received a push may change its address, because it serves no traffic", () => {
  const nothing = (all: StateResource[]): StateResource[] =>
    all.filter(({ type }) => type !== "command:remote:Command");
  assert.deepEqual(findChangeProblems({ now: dualStack({ appServers: { app: { slots: [2] } } }), state: nothing }), []);
});

test("a server with missing ports keeps its addresses, even as its group's only server in a datacenter", () => {
  const before = dualStack({ appServers: { api: { perDatacenter: 1 }, app: {} } });
  const built = stateOf(createPlan(specOf(before)));
  const whole = parseDeployedState(built);
  const cut = parseDeployedState(built.filter(({ type }) => type !== "openstack:networking/port:Port"));
  assert.deepEqual(deployedLayout(cut), deployedLayout(whole));
  assert.deepEqual(
    cut.servers.map(({ addresses }) => addresses),
    whole.servers.map(({ addresses }) => addresses),
  );
  assert.deepEqual(
    cut.servers.map(({ role, lostPorts }) => [role, lostPorts]),
    cut.servers.map(({ role }) => [role, role === "load-balancer" ? ["external", "internal"] : ["internal"]]),
  );
});

test("the deployed layout is empty before the first deployment", () => {
  assert.deepEqual(deployedLayout(parseDeployedState([])), NOTHING_DEPLOYED);
});
