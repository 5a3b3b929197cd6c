import assert from "node:assert/strict";
import { test } from "node:test";
import { deployedLayout } from "../../../../../../core/diff/deployedLayout.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { validateAndPlan } from "../../../../../../core/plan/load.ts";
import { NOW, dualStack, type RawStack, specOf } from "../../../../../support/specs.ts";
import { stateOf } from "../../../../../support/state.ts";
import { parseDeployedState } from "../../../../../../core/state/parseState.ts";

const RANGES = ["203.0.113.96/28", "2001:db8:45:67bb::/64"];

/** A stack with `count` dual-stack VIPs. `vipRanges` defaults to the provider's ranges. */
function withVips(count: number, vipRanges?: string[]): RawStack {
  const all = Array.from({ length: count }, (_, index) => ({
    ipv4: `203.0.113.${97 + index}`,
    ipv6: `2001:db8:45:67bb::${index + 1}`,
    primary: index === 0,
  }));
  const { external } = dualStack() as { external: object };
  return dualStack({
    external: { ...external, vipRanges: vipRanges ?? RANGES },
    vips: Object.fromEntries(all.map((vip, index) => [`v${index + 1}`, vip])),
  });
}

const pairsOf = (raw: RawStack): string[] => createPlan(specOf(raw)).loadBalancers[0]!.externalPairs;

test("each VIP has its own address pair while they fit Neutron's limit", () => {
  const pairs = pairsOf(withVips(5));
  assert.equal(pairs.length, 10);
  assert.deepEqual(pairs.slice(4, 6), ["203.0.113.101", "2001:db8:45:67bb::1"]);
});

test("above the limit, ranges replace the VIPs, IPv6 first", () => {
  assert.deepEqual(pairsOf(withVips(6)).slice(5), ["203.0.113.102", RANGES[1]]);
  assert.deepEqual(pairsOf(withVips(10)), RANGES);
  assert.deepEqual(validateAndPlan(withVips(10), "dev", NOW).problems, []);
});

test("too many VIPs without a range are refused, and the error names Neutron's setting", () => {
  const raw = withVips(6);
  const addresses = Object.values(raw["vips"] as Record<string, { ipv4: string; ipv6: string }>);
  const single = withVips(
    6,
    addresses.flatMap(({ ipv4, ipv6 }) => [ipv4, ipv6]),
  );
  const [problem, ...others] = validateAndPlan(single, "dev", NOW).problems;
  assert.deepEqual(others, []);
  assert.match(
    problem!.cause,
    /^6 VIPs need 12 allowed .*Neutron allows 10 \(its setting `max_allowed_address_pair`\)/,
  );
});

test("a deployed cluster that already exceeds the default limit keeps its pairs", () => {
  const before = createPlan({ ...specOf(withVips(6)) });
  const state = stateOf(before).map((each) =>
    each.urn.endsWith("-external")
      ? { ...each, outputs: { ...each.outputs, allowedAddressPairs: Array.from({ length: 12 }, () => ({})) } }
      : each,
  );
  const { plan: planned } = validateAndPlan(withVips(6), "dev", NOW, deployedLayout(parseDeployedState(state)));
  assert.equal(planned!.loadBalancers[0]!.externalPairs.length, 12);
});
