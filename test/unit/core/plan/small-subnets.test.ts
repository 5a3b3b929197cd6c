import assert from "node:assert/strict";
import { test } from "node:test";
import { deployedLayout } from "../../../../core/diff/deployedLayout";
import { parseDeployedState } from "../../../../core/state/parseState";
import { listReservedVips } from "../../../../core/plan/addressPairs";
import { validateAndPlan } from "../../../../core/plan/load";
import { dualStack } from "../../../support/specs";
import type { StateResource } from "../../../../core/state/resources";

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
