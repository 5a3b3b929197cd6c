import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { checkPlan } from "../../../../core/plan/checkPlan.ts";
import { describePlan } from "../../../../core/plan/describe.ts";
import { type Plan, createPlan } from "../../../../core/plan/plan.ts";
import {
  dualStack,
  fullFeaturedStack,
  fullFeaturedExistingStack,
  ipv4Only,
  type RawStack,
  specOf,
} from "../../../support/specs.ts";

describe("plan", () => {
  test("the same spec gives the same plan, byte for byte, whatever the order of its keys", () => {
    const raw = dualStack();
    const reversed = Object.fromEntries(Object.entries(raw).reverse());
    assert.equal(JSON.stringify(createPlan(specOf(reversed))), JSON.stringify(createPlan(specOf(raw))));
  });

  test("one load balancer and one database server per datacenter, in its zone", () => {
    const planned = createPlan(specOf(fullFeaturedStack()));
    for (const nodes of [planned.loadBalancers, planned.databases]) {
      assert.deepEqual(nodes.map((node) => `${node.datacenter} ${node.availabilityZone}`).sort(), [
        "ams ams-1",
        "rtm rtm-1",
      ]);
    }
  });

  test("load balancers are changed lowest priority first", () => {
    const priorities = createPlan(specOf(dualStack())).loadBalancers.map((node) => node.basePriority);
    assert.deepEqual(priorities, [100, 114, 128]);
  });

  test("only the first database server bootstraps the cluster", () => {
    assert.deepEqual(
      createPlan(specOf(dualStack())).databases.map((node) => node.isBootstrapNode),
      [true, false, false],
    );
  });

  test("the allowed address pairs are the VIPs on the external port, and the gateway's ranges on the internal port", () => {
    for (const node of createPlan(specOf(dualStack())).loadBalancers) {
      assert.deepEqual(node.externalPairs, ["203.0.113.100", "2001:db8:45:67bb::1"]);
      assert.deepEqual(node.internalPairs, ["198.51.100.1", "0.0.0.0/1", "128.0.0.0/2", "192.0.0.0/3"]);
    }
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
    /database`; Redis may stop until .* \(docs\/redis\.md\)\. Accepted/,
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
  const [node] = createPlan(specOf(fullFeaturedStack())).loadBalancers.slice(-1);

  test("both families and the gateway are one sync group", () => {
    assert.deepEqual(
      node!.syncGroup.instances.map((each) => each.name),
      ["EXTERN", "EXTERN6", "INTERN"],
    );
  });

  test("only the primary VIP is advertised, and the others are excluded", () => {
    const [extern, extern6] = node!.syncGroup.instances;
    assert.equal(extern!.virtualAddress.address, "203.0.113.100");
    assert.deepEqual(
      extern!.excludedAddresses.map((each) => each.address),
      ["203.0.113.101", "203.0.113.102"],
    );
    assert.equal(extern6!.virtualAddress.address, "2001:db8:45:67bb::1");
  });

  test("only VRRPv2 instances have a password", () => {
    assert.deepEqual(
      node!.syncGroup.instances.map((each) => [each.version, each.authentication]),
      [
        [2, true],
        [3, false],
        [3, false],
      ],
    );
    const fraction = createPlan(specOf(dualStack())).loadBalancers[0]!.syncGroup.instances;
    assert.deepEqual(
      fraction.map((each) => [each.name, each.version, each.authentication]),
      [
        ["EXTERN", 3, false],
        ["EXTERN6", 3, false],
        ["INTERN", 3, false],
      ],
    );
  });

  test("during a rollout, at least one instance of the sync group receives the master's adverts, whatever the timers", () => {
    for (const raw of [dualStack(), ipv4Only(), fullFeaturedStack(), ipv4Only({ vrrp: { advertInterval: 2 } })]) {
      for (const { syncGroup } of createPlan(specOf(raw)).loadBalancers) {
        assert.ok(syncGroup.instances.some(({ version, authentication }) => version === 3 && !authentication));
      }
    }
  });

  test("a healthy backup outranks a failing or demoted master, and no backup outranks a healthy master", () => {
    const balancers = createPlan(specOf(dualStack())).loadBalancers;
    const { scripts, files } = balancers[0]!.syncGroup;
    const weight = Object.fromEntries([...scripts, ...files].map((each) => [each.name, each.weight]));
    const highest = Math.max(...balancers.map((each) => each.basePriority));
    const lowest = Math.min(...balancers.map((each) => each.basePriority));
    assert.ok(lowest + weight.master! > highest);
    assert.ok(highest + weight.master! + weight.degraded! < lowest);
    assert.ok(highest + weight.master! + weight.maintenance! < lowest);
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

describe("firewall", () => {
  const { flows, cloudFlows } = createPlan(specOf(fullFeaturedStack())).firewall;

  test("VRRP is allowed only from load balancers, in both address families", () => {
    for (const flow of [...flows["lb-external"], ...flows["lb-internal"]].filter((each) => each.protocol === "vrrp")) {
      assert.equal(flow.from.length, 2, `${flow.family} VRRP from ${flow.from.join(" ")}`);
    }
    assert.deepEqual(
      flows["lb-external"].filter((each) => each.protocol === "vrrp").map((each) => each.family),
      ["ipv4", "ipv6"],
    );
  });

  test("a port is open in the families of the VIPs that serve it", () => {
    const open = (family: string): (number | undefined)[] =>
      flows["lb-external"]
        .filter((each) => each.family === family && each.from.length === 0 && each.protocol === "tcp")
        .map((each) => each.port);
    assert.deepEqual(open("ipv4"), [80, 443, 5672, 8443]);
    assert.deepEqual(open("ipv6"), [80, 443, 5672, 8443]);
  });

  test("SSH is open only to the networks in the stack file", () => {
    const ssh = flows["lb-external"].filter((each) => each.port === 22);
    assert.deepEqual(
      ssh.map((each) => [each.family, each.from]),
      [
        ["ipv4", ["198.51.100.0/24"]],
        ["ipv6", ["2001:db8:ffff::/48"]],
      ],
    );
  });

  test("external metrics are served only to the networks in the stack file, on addresses of their family", () => {
    const open = (raw: RawStack): [string, string[]][] =>
      createPlan(specOf(raw))
        .firewall.flows["lb-external"].filter((each) => each.port === 8404)
        .map((each) => [each.family, each.from]);
    const bound = (raw: RawStack): string[] =>
      createPlan(specOf(raw)).loadBalancers.find(({ id }) => id === "lb-dc1")!.haproxy.metrics.external;
    const both = { monitoring: { from: ["203.0.113.9", "2001:db8:ffff::/48"] } };
    const [ipv4, ipv6] = [
      ["ipv4", ["203.0.113.9/32"]],
      ["ipv6", ["2001:db8:ffff::/48"]],
    ];
    assert.deepEqual(open(dualStack(both)), [ipv4, ipv6]);
    assert.deepEqual(bound(dualStack(both)), ["203.0.113.11", "2001:db8:45:b::1"]);
    assert.deepEqual(open(ipv4Only(both)), [ipv4]);
    assert.deepEqual(bound(ipv4Only(both)), ["203.0.113.11"]);
    assert.deepEqual(bound(dualStack({ monitoring: { from: ["2001:db8:ffff::/48"] } })), ["2001:db8:45:b::1"]);
    assert.deepEqual([...open(dualStack()), ...bound(dualStack())], []);
  });

  test("database and application servers accept no external traffic", () => {
    for (const flow of [...flows.database, ...flows.app]) assert.ok(flow.from.length > 0, JSON.stringify(flow));
  });

  test("the security group allows the traffic that the gateway forwards", () => {
    assert.deepEqual(
      cloudFlows["lb-internal"].map((each) => [each.protocol, each.from]),
      [["any", ["192.0.2.0/25"]]],
    );
  });
});

describe("errors that need a plan", () => {
  const paths = (changes: Record<string, unknown>): string[] => {
    const spec = specOf(dualStack(changes));
    return checkPlan(spec, createPlan(spec), new Date("2026-12-01")).map((problem) => problem.path);
  };

  test("a valid stack has no errors", () => assert.deepEqual(paths({}), []));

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
