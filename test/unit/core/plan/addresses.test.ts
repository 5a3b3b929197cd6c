import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { networkContainsIp, parseIp, parseNetwork } from "../../../../core/config/ip.ts";
import { checkPlan } from "../../../../core/plan/checkPlan.ts";
import { type Plan, createPlan, listServers } from "../../../../core/plan/plan.ts";
import { fc } from "../../../support/randomCases.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { deployedLayout } from "../../../../core/diff/deployedLayout.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { listReservedVips } from "../../../../core/tiers/balancer/plan/addressPairs.ts";
import { validateAndPlan } from "../../../../core/plan/load.ts";
import type { StateResource } from "../../../../core/state/resources.ts";

describe("addresses assigned by the provider", () => {
  const given = (loadBalancers: string[], firstSubnet: string, changes = {}): Plan => {
    const { ipv4, ipv6, vipRanges } = dualStack().external as { ipv4: object; ipv6: object; vipRanges: string[] };
    return createPlan(
      specOf(
        dualStack({
          external: { ipv4: { ...ipv4, loadBalancers }, ipv6: { ...ipv6, firstSubnet }, vipRanges },
          ...changes,
        }),
      ),
    );
  };

  test("give the same plan as the defaults when they equal the defaults", () => {
    const written = given(["203.0.113.11-203.0.113.13"], "2001:db8:45:b::/64");
    const { external } = createPlan(specOf(dualStack()));
    assert.deepEqual({ ...written, external }, createPlan(specOf(dualStack())));
  });

  test("are assigned to the slots in the listed order, from the start of each range", async () => {
    const spans = fc.shuffledSubarray(
      ["203.0.113.20", "203.0.113.30-203.0.113.31", "203.0.113.40/31", "203.0.113.50-203.0.113.59"],
      { minLength: 3 },
    );
    const slots = fc.shuffledSubarray([1, 2, 3], { minLength: 3 });
    await fc.assert(
      fc.property(spans, slots, fc.integer({ min: 1, max: 0x600 }), (list, [dc1, dc2, dc3], first) => {
        const datacenters = { dc1: { slot: dc1 }, dc2: { slot: dc2 }, dc3: { slot: dc3 } };
        const planned = given(list, `2001:db8:45:${first.toString(16)}::/64`, { datacenters });
        const all = list.flatMap((span) => {
          const [from, to = from] = span
            .replace("/31", `-203.0.113.41`)
            .split("-")
            .map((each) => Number(each.split(".")[3]));
          return Array.from({ length: to! - from! + 1 }, (_, index) => `203.0.113.${from! + index}`);
        });
        for (const { datacenter, external, ipv6Subnet } of planned.loadBalancers) {
          const slot = datacenters[datacenter as "dc1"].slot!;
          assert.equal(external.ipv4, all[slot - 1]);
          assert.equal(external.ipv6, `2001:db8:45:${(first + slot - 1).toString(16)}::1`);
          assert.equal(ipv6Subnet, `2001:db8:45:${(first + slot - 1).toString(16)}::/64`);
        }
        for (const { datacenter, ipv6Subnet } of planned.databases) {
          const slot = datacenters[datacenter as "dc1"].slot!;
          assert.equal(ipv6Subnet, `2001:db8:45:${(first + 10 + slot - 1).toString(16)}::/64`);
        }
      }),
      { numRuns: 50 },
    );
  });

  test("must be enough for all servers", () => {
    const { ipv4, vipRanges } = dualStack().external as { ipv4: object; vipRanges: string[] };
    const ipv6 = { prefix: "2001:db8:45:6700::/56", gateway: "2001:db8:45:6700::1" };
    const problems = (firstSubnet: string) => {
      const spec = specOf(dualStack({ external: { ipv4, ipv6: { ...ipv6, firstSubnet }, vipRanges } }));
      return checkPlan(spec, createPlan(spec), new Date("2026-11-27"));
    };
    // The last of the nine servers is the application server in slot 3. It has number 33, and numbering starts at 11.
    assert.deepEqual(problems("2001:db8:45:67e9::/64"), []);
    const [problem, ...others] = problems("2001:db8:45:67ea::/64");
    assert.deepEqual(others, []);
    assert.equal(problem!.path, "external.ipv6.firstSubnet");
    assert.match(
      problem!.cause,
      /^leaves no \/64 in 2001:db8:45:6700::\/56 for 1 of the servers: app-dc3-1 would get 2001:db8:45:6800::\/64$/,
    );
  });
});

describe("addresses", () => {
  const counts = fc.record({
    dc1: fc.integer({ min: 1, max: 20 }),
    dc2: fc.integer({ min: 1, max: 20 }),
    dc3: fc.integer({ min: 1, max: 20 }),
  });
  const withCounts = (app: object, worker: object): Plan =>
    createPlan(specOf(dualStack({ appServers: { app: { perDatacenter: app }, worker: { perDatacenter: worker } } })));

  test("no two servers share an address or a /64, and all addresses are inside their networks", async () => {
    const internal = parseNetwork("198.51.100.0/24")!;
    await fc.assert(
      fc.property(counts, counts, (app, worker) => {
        const servers = listServers(withCounts(app, worker));
        assert.equal(new Set(servers.map((node) => node.internal)).size, servers.length);
        assert.equal(new Set(servers.map((node) => node.ipv6Subnet)).size, servers.length);
        for (const node of servers) assert.ok(networkContainsIp(internal, parseIp(node.internal)!), node.internal);
      }),
    );
  });

  test("adding an application server changes no other address, up to ten per datacenter", async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 9 }), (count) => {
        const one = { dc1: 1, dc2: 1, dc3: 1 };
        const before = listServers(withCounts({ ...one, dc1: count }, one));
        const after = new Map(
          listServers(withCounts({ ...one, dc1: count + 1 }, one)).map((node) => [node.id, node.internal]),
        );
        for (const node of before) assert.equal(after.get(node.id), node.internal);
      }),
    );
  });

  test("adding a third datacenter changes no address in the first two", () => {
    const risk = { acceptedBy: "J. Doe", on: "2026-11-22" };
    const two = listServers(createPlan(specOf(dualStack({ datacenters: { dc1: {}, dc2: {} }, quorumRisk: risk }))));
    const three = new Map(listServers(createPlan(specOf(dualStack()))).map((node) => [node.id, node.internal]));
    for (const node of two) assert.equal(three.get(node.id), node.internal);
  });
});

function planSmallSubnets({ length = 29, vip = "203.0.113.6", slaac = false, state = [] as StateResource[] }) {
  const stack = dualStack({
    external: {
      ipv4: { cidr: `203.0.113.0/${length}`, gateway: "203.0.113.1" },
      ipv6: { prefix: "2001:db8::/64", gateway: "2001:db8::1", slaac },
      vipRanges: [vip, "2001:db8::1:0/112"],
    },
    vips: { www: { ipv4: vip, ipv6: "2001:db8::1:1" } },
  });
  return validateAndPlan(stack, "dev", new Date("2027-01-01"), deployedLayout(parseDeployedState(state)));
}

test("the load balancers fit into a /28 or /29, and a single /64", () => {
  assert.deepEqual(
    [28, 29].map((length) => planSmallSubnets({ length }).plan?.loadBalancers[0]?.external),
    [
      { ipv4: "203.0.113.13", ipv6: "2001:db8::cb00:710d" },
      { ipv4: "203.0.113.4", ipv6: "2001:db8::cb00:7104" },
    ],
  );
});

test("a VIP cannot have the address of a load balancer in a /29", () => {
  assert.match(planSmallSubnets({ vip: "203.0.113.3" }).problems[0]!.cause, /address of server lb-dc2/);
});

test("a SLAAC address follows the deployed MAC address, or the one chosen for a new port", () => {
  const type = "openstack:networking/port:Port";
  const port = {
    urn: `urn:pulumi:dev::p::${type}::lb-dc3-external`,
    type,
    outputs: { macAddress: "fa:16:3e:12:34:56" },
  };
  const plan = planSmallSubnets({ slaac: true, state: [port] }).plan!;
  assert.deepEqual(
    plan.loadBalancers.slice(0, 2).map(({ macAddress, external }) => [macAddress, external.ipv6]),
    [
      ["fa:16:3e:12:34:56", "2001:db8::f816:3eff:fe12:3456"],
      ["fa:17:cb:00:71:03", "2001:db8::f817:cbff:fe00:7103"],
    ],
  );
  assert.deepEqual(listReservedVips(plan), ["203.0.113.6"]);
});
