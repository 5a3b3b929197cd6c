import assert from "node:assert/strict";
import { describe, test } from "node:test";
import {
  type AdvertsByInstance,
  parseAdverts,
  plannedAdverts,
  findTransitionAdverts,
} from "../../../../core/diff/adverts";
import { computeChange } from "../../../../core/diff/change";
import { renderBundles } from "../../../../core/diff/files";
import { createPlan, type Plan } from "../../../../core/plan/plan";
import { bundleFiles } from "../../../../core/render/bundle";
import { fc } from "../../../support/randomCases";
import { dualStack, ipv4Only, type Raw, specOf } from "../../../support/specs";
import { stateOf } from "../../../support/state";
import { SAMPLES } from "../../../support/samples";
import { parseDeployedState } from "../../../../core/diff/parseState";
import { renderTransitionFiles } from "../../../../core/diff/transitions";

const planned = (raw: Raw): Plan => createPlan(specOf(raw));
const wanted = (raw: Raw): AdvertsByInstance => plannedAdverts(planned(raw).loadBalancers[0]!.syncGroup);
const pushed = (raw: Raw): AdvertsByInstance => {
  const { loadBalancers } = planned(raw);
  return parseAdverts(renderBundles(planned(raw), SAMPLES)[loadBalancers[0]!.id]!);
};

const VIPS = ["203.0.113.100", "203.0.113.101"] as const;

/** Whether two load balancers share a VRRP instance with the same router ID, transport and addresses. */
function hears(one: AdvertsByInstance, other: AdvertsByInstance): boolean {
  return Object.entries(one).some(([name, { routerId, addresses, transport }]) => {
    const said = other[name];
    return (
      said?.routerId === routerId && said.transport === transport && said.addresses.join(" ") === addresses.join(" ")
    );
  });
}

describe("VRRP advert compatibility between load balancers", () => {
  for (const [what, raw] of Object.entries({
    "IPv4 and IPv6": dualStack(),
    "VRRP version 2, with a password": ipv4Only({ vrrp: { advertInterval: 1 } }),
  }))
    test(`adverts parsed from keepalived.conf match the plan: ${what}`, () =>
      assert.deepEqual(pushed(raw), wanted(raw)));

  test("unicast and multicast are incompatible, so one instance keeps its transport during a switch", () => {
    const vrrp = (transport: string): Raw => ({ vrrp: { transport } });
    const way = findTransitionAdverts([pushed(ipv4Only(vrrp("unicast")))], wanted(ipv4Only(vrrp("multicast"))))!;
    assert.deepEqual(
      Object.entries(way).map(([name, { transport }]) => [name, transport]),
      [
        ["EXTERN", "multicast"],
        ["INTERN", "unicast"],
      ],
    );
    // EXTERN6 is always unicast.
    const both = wanted(dualStack(vrrp("multicast")));
    assert.deepEqual(findTransitionAdverts([pushed(dualStack(vrrp("unicast")))], both), both);
  });

  test("IPv6 adverts with hop limit 64 are incompatible with a release that requires 255", () => {
    const { EXTERN6, ...ipv4 } = pushed(dualStack());
    const before = { ...ipv4, EXTERN6: { ...EXTERN6!, near: false } };
    const next = wanted(dualStack({ vrrp: { routerIds: { ipv4: 61, internal: 63 } } }));
    assert.deepEqual(findTransitionAdverts([pushed(dualStack())], next), next);
    const { EXTERN, INTERN } = findTransitionAdverts([before], next)!;
    assert.equal([EXTERN!.routerId === 61, INTERN!.routerId === 63].filter(Boolean).length, 1);
  });

  test("multicast adverts stay compatible when all load balancers change address", () => {
    const raw = (internal: number, cidr: string, gateway: string): Raw =>
      ipv4Only({
        external: { ipv4: { cidr, gateway, former: "203.0.113.0/24" }, vipRanges: ["203.0.113.96/28"] },
        vrrp: { transport: "multicast", routerIds: { internal } },
      });
    const next = wanted(raw(63, "192.0.2.0/24", "192.0.2.1"));
    assert.deepEqual(findTransitionAdverts([pushed(ipv4Only({ vrrp: { transport: "multicast" } }))], next), next);
    const byEach = pushed(ipv4Only());
    const between = findTransitionAdverts([byEach], wanted(raw(63, "192.0.2.0/24", "192.0.2.1")))!;
    assert.ok(hears(between, byEach) && hears(between, next));
  });

  test("the transitional configuration keeps INTERN's previous transport and unicast peers", () => {
    for (const [before, now] of [
      ["unicast", "multicast"],
      ["multicast", "unicast"],
    ] as const) {
      const raw = (transport: string): Raw => ipv4Only({ vrrp: { transport } });
      const { moves } = computeChange(planned(raw(now)), parseDeployedState(stateOf(planned(raw(before)))));
      for (const node of planned(raw(now)).loadBalancers) {
        const between = parseAdverts(
          bundleFiles(renderTransitionFiles(planned(raw(now)), node, moves[node.id]!, SAMPLES)),
        );
        const { transport, members } = between["INTERN"]!;
        assert.deepEqual([between["EXTERN"]!.transport, transport], [now, before]);
        const own = planned(raw(now)).loadBalancers.map(({ internal }) => internal);
        assert.deepEqual(members, before === "unicast" ? own.sort() : [node.internal]);
      }
    }
  });

  test("load balancers always share a VRRP instance, for any sequence of changes and interrupted runs", () => {
    const settings = [];
    for (const transport of ["unicast", "multicast"])
      for (const ipv4 of [51, 61])
        for (const internal of [53, 63])
          for (const [primary, other] of [VIPS, [...VIPS].reverse()]) {
            const vips = { www: { ipv4: primary, primary: true }, api: { ipv4: other } };
            settings.push(wanted(ipv4Only({ vips, vrrp: { transport, routerIds: { ipv4, internal } } })));
          }
    const setting = fc.constantFrom(...settings);
    const run = fc.record({ setting, cut: fc.option(fc.nat(6), { nil: undefined }) });
    fc.assert(
      fc.property(setting, fc.array(run, { minLength: 1, maxLength: 5 }), (first, runs) => {
        let machines = [first, first, first];
        for (const { setting: next, cut = 6 } of runs) {
          const way = findTransitionAdverts(machines, next);
          const uniform = machines.every((each) => JSON.stringify(each) === JSON.stringify(machines[0]));
          assert.ok(way ?? !uniform, "any change must be possible when all load balancers have the same settings");
          if (!way) continue;
          const steps = [way, way, way, next, next, next];
          for (const [index, step] of steps.slice(0, cut).entries()) {
            machines = machines.map((each, at) => (at === index % 3 ? step : each));
            for (const each of machines) assert.ok(machines.every((other) => hears(each, other)));
          }
        }
      }),
    );
  });

  test("VRRP version 2 instances with different advert intervals are incompatible", () => {
    // INTERN uses version 3, so it keeps the load balancers in contact as long as its router ID is unchanged.
    const vrrp = (advertInterval: number, internal: number): Raw =>
      ipv4Only({ vrrp: { version: 2, advertInterval, routerIds: { ipv4: 51, internal } } });
    const now = pushed(vrrp(1, 53));
    assert.deepEqual(findTransitionAdverts([now], wanted(vrrp(2, 53))), wanted(vrrp(2, 53)));
    const way = findTransitionAdverts([now], wanted(vrrp(2, 63)))!;
    assert.deepEqual([way["EXTERN"]!.protocol, way["INTERN"]!.routerId], ["2, every 2 s, with a password", 53]);
    assert.deepEqual(findTransitionAdverts([now], wanted(vrrp(1, 63))), wanted(vrrp(1, 63)));
  });
});
