import assert from "node:assert/strict";
import { test, describe } from "node:test";
import { checkPlan } from "../../../../core/plan/checkPlan.ts";
import { describePlan } from "../../../../core/plan/describe.ts";
import { type Plan, createPlan } from "../../../../core/plan/plan.ts";
import { dualStack, fullFeaturedStack, fullFeaturedExistingStack, ipv4Only, specOf } from "../../../support/specs.ts";

describe("plan", () => {
  test("the same spec gives the same plan, byte for byte, whatever the order of its keys", () => {
    const raw = dualStack();
    const reversed = Object.fromEntries(Object.entries(raw).reverse());
    assert.equal(JSON.stringify(createPlan(specOf(reversed))), JSON.stringify(createPlan(specOf(raw))));
  });

  test("only the first database server bootstraps the cluster", () => {
    assert.deepEqual(
      createPlan(specOf(dualStack())).databases.map((node) => node.isBootstrapNode),
      [true, false, false],
    );
  });

  test("an IPv4-only stack has no IPv6 in its plan", () => {
    assert.doesNotMatch(JSON.stringify(describePlan(createPlan(specOf(ipv4Only())))), /2001:|ipv6/);
  });
});

test("the quorum risk of two datacenters lists only the consequences that apply to the cluster", () => {
  const two = { datacenters: { dc1: {}, dc2: {} }, quorumRisk: { acceptedBy: "J. Doe", on: "2026-11-22" } };
  const said = (changes: object) => describePlan(createPlan(specOf(dualStack({ ...changes })))).quorumRisk;
  assert.equal(said({}), undefined);
  assert.match(said(two)!, /both sides hold the VIPs; .*recover database`\. Accepted by J\. Doe on 2026-11-22$/);
  assert.match(
    said({ ...two, stores: { redis: {} } })!,
    /database`; Redis may stop until .* \(docs\/recover-a-database\.md\)\. Accepted/,
  );
});

describe("connections", () => {
  for (const [release, each] of [
    ["debian-12", 6666],
    ["ubuntu-18.04", 5333],
  ] as const)
    test(`public frontends leave a fifth of the connections for the database and the metrics: ${release}`, () => {
      const [node] = createPlan(specOf(fullFeaturedExistingStack(release))).loadBalancers;
      const totals = node!.haproxy.frontends.map(({ limits }) => limits!.total);
      assert.deepEqual(totals, [each, each, each]);
    });

  test("trusted proxies and database connections are exempt from the per-client limit", () => {
    const trusting = { http: 80, trustedProxies: ["198.51.100.0/24"] };
    const raw = dualStack({ services: { web: trusting }, clients: { connections: 50, unlimited: ["192.0.2.1"] } });
    const [web, database] = createPlan(specOf(raw)).loadBalancers[0]!.haproxy.frontends;
    assert.deepEqual(web!.limits, { total: 20_000, perClient: 50, unlimited: ["192.0.2.1/32", "198.51.100.0/24"] });
    assert.equal(database!.limits, undefined);
  });

  test("uploads per client are limited only on request, and small bodies are buffered only where connections are limited", () => {
    const room = (planned: Plan): unknown => planned.loadBalancers[0]!.haproxy.backends[0]!.uploads;
    const clients = { unlimited: ["192.0.2.1"] };
    const limited = { web: { http: 80, maxConnectionsPerServer: 11 } };
    assert.deepEqual(room(createPlan(specOf(dualStack({ clients, services: limited })))), {
      unlimited: ["192.0.2.1/32"],
    });
    const services = { web: { http: 80, maxUploadsPerClient: 16 } };
    assert.deepEqual(room(createPlan(specOf(dualStack({ services })))), { perClient: 16, unlimited: [] });
    assert.equal(room(createPlan(specOf(fullFeaturedExistingStack("debian-12")))), undefined);
  });
});

describe("VRRP", () => {
  test("during a rollout, at least one instance of the sync group receives the master's adverts, whatever the timers", () => {
    for (const raw of [dualStack(), ipv4Only(), fullFeaturedStack(), ipv4Only({ vrrp: { advertInterval: 2 } })]) {
      for (const { syncGroup } of createPlan(specOf(raw)).loadBalancers) {
        assert.ok(syncGroup.instances.some(({ version, authentication }) => version === 3 && !authentication));
      }
    }
  });

  test("a draining backup ranks below all healthy load balancers and above failing ones", () => {
    const balancers = createPlan(specOf(dualStack())).loadBalancers;
    const { scripts, files } = balancers[0]!.syncGroup;
    const weight = Object.fromEntries([...scripts, ...files].map((each) => [each.name, each.weight]));
    const bases = balancers.map((each) => each.basePriority);
    assert.ok(Math.max(...bases) + weight["draining-standby"]! < Math.min(...bases));
    assert.ok(
      Math.min(...bases) + weight["draining-standby"]! > Math.max(...bases) + weight.master! + weight.degraded!,
    );
  });
});

describe("errors that need a plan", () => {
  const paths = (changes: Record<string, unknown>): string[] => {
    const spec = specOf(dualStack(changes));
    return checkPlan(spec, createPlan(spec), new Date("2026-12-01")).map((problem) => problem.path);
  };

  test("an internal VIP that equals a server's address is refused", () => {
    assert.deepEqual(paths({ internal: { cidr: "198.51.100.0/24", vip: "198.51.100.31" } }), ["internal.vip"]);
  });

  test("a gateway that equals a load balancer's address is refused", () => {
    const external = dualStack().external as object;
    assert.deepEqual(paths({ external: { ...external, ipv4: { cidr: "203.0.113.0/24", gateway: "203.0.113.12" } } }), [
      "external.ipv4.gateway",
    ]);
  });

  test("a VIP that equals a load balancer's address or is in its /64 is refused", () => {
    const external = dualStack().external as object;
    const wide = { ...external, vipRanges: ["203.0.113.0/27", "2001:db8:45:b::/64", "2001:db8:45:c::/64"] };
    const vips = {
      own: { ipv4: "203.0.113.11", ipv6: "2001:db8:45:b::1", primary: true },
      near: { ipv4: "203.0.113.20", ipv6: "2001:db8:45:c::99" },
    };
    assert.deepEqual(paths({ external: wide, vips }), ["vips.own.ipv4", "vips.own.ipv6", "vips.near.ipv6"]);
  });

  test("application servers that do not fit into the internal network are refused", () => {
    const internal = { cidr: "198.51.100.0/25", vip: "198.51.100.1" };
    const group = { perDatacenter: 20 };
    assert.deepEqual(paths({ internal, appServers: { app: group, other: group } }), ["internal.cidr"]);
  });
});
