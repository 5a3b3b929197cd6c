import assert from "node:assert/strict";
import { describe, test } from "node:test";
import {
  type VrrpSettingsByInstance,
  getDeployedVrrpSettings,
  getPlannedVrrpSettings,
  findCompatibleVrrpSettings,
} from "../../../../../../core/tiers/balancer/diff/adverts.ts";
import { computeClusterChange } from "../../../../../../core/diff/change.ts";
import { renderConfigTextByServer } from "../../../../../../core/diff/files.ts";
import { createPlan, type Plan } from "../../../../../../core/plan/plan.ts";
import { fc } from "../../../../../support/randomCases.ts";
import { dualStack, ipv4Only, type RawStack, specOf } from "../../../../../support/specs.ts";
import { stateOf } from "../../../../../support/state.ts";
import { SAMPLES } from "../../../../../support/samples.ts";
import { parseDeployedState } from "../../../../../../core/state/parseState.ts";
import { renderTemporaryBundle } from "../../../../../../core/diff/transitions.ts";
import { ServerConfig } from "../../../../../../core/state/ServerFiles.ts";

const planFor = (raw: RawStack): Plan => createPlan(specOf(raw));
const advertsFromPlan = (raw: RawStack): VrrpSettingsByInstance =>
  getPlannedVrrpSettings(planFor(raw).loadBalancers[0]!.syncGroup);
const advertsFromBundle = (raw: RawStack): VrrpSettingsByInstance => {
  const { loadBalancers } = planFor(raw);
  return getDeployedVrrpSettings(
    new ServerConfig(renderConfigTextByServer(planFor(raw), SAMPLES)[loadBalancers[0]!.id]!),
  );
};

const VIPS = ["203.0.113.100", "203.0.113.101"] as const;

/** Whether two load balancers share a VRRP instance with the same router ID, transport and addresses. */
function shareVrrpInstance(one: VrrpSettingsByInstance, other: VrrpSettingsByInstance): boolean {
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
      assert.deepEqual(advertsFromBundle(raw), advertsFromPlan(raw)));

  test("unicast and multicast are incompatible, so one instance keeps its transport during a switch", () => {
    const vrrp = (transport: string): RawStack => ({ vrrp: { transport } });
    const way = findCompatibleVrrpSettings(
      [advertsFromBundle(ipv4Only(vrrp("unicast")))],
      advertsFromPlan(ipv4Only(vrrp("multicast"))),
    )!;
    assert.deepEqual(
      Object.entries(way).map(([name, { transport }]) => [name, transport]),
      [
        ["EXTERN", "multicast"],
        ["INTERN", "unicast"],
      ],
    );
    // EXTERN6 is always unicast.
    const both = advertsFromPlan(dualStack(vrrp("multicast")));
    assert.deepEqual(findCompatibleVrrpSettings([advertsFromBundle(dualStack(vrrp("unicast")))], both), both);
  });

  test("IPv6 adverts with hop limit 64 are incompatible with a release that requires 255", () => {
    const { EXTERN6, ...ipv4 } = advertsFromBundle(dualStack());
    const before = { ...ipv4, EXTERN6: { ...EXTERN6!, requiresHopLimit: false } };
    const next = advertsFromPlan(dualStack({ vrrp: { routerIds: { ipv4: 61, internal: 63 } } }));
    assert.deepEqual(findCompatibleVrrpSettings([advertsFromBundle(dualStack())], next), next);
    const { EXTERN, INTERN } = findCompatibleVrrpSettings([before], next)!;
    assert.equal([EXTERN!.routerId === 61, INTERN!.routerId === 63].filter(Boolean).length, 1);
  });

  test("multicast adverts stay compatible when all load balancers change address", () => {
    const raw = (internal: number, cidr: string, gateway: string): RawStack =>
      ipv4Only({
        external: { ipv4: { cidr, gateway, former: "203.0.113.0/24" }, vipRanges: ["203.0.113.96/28"] },
        vrrp: { transport: "multicast", routerIds: { internal } },
      });
    const next = advertsFromPlan(raw(63, "192.0.2.0/24", "192.0.2.1"));
    assert.deepEqual(
      findCompatibleVrrpSettings([advertsFromBundle(ipv4Only({ vrrp: { transport: "multicast" } }))], next),
      next,
    );
    const byEach = advertsFromBundle(ipv4Only());
    const between = findCompatibleVrrpSettings([byEach], advertsFromPlan(raw(63, "192.0.2.0/24", "192.0.2.1")))!;
    assert.ok(shareVrrpInstance(between, byEach) && shareVrrpInstance(between, next));
  });

  test("the transitional configuration keeps INTERN's previous transport and unicast peers", () => {
    for (const [before, now] of [
      ["unicast", "multicast"],
      ["multicast", "unicast"],
    ] as const) {
      const raw = (transport: string): RawStack => ipv4Only({ vrrp: { transport } });
      const { transitions } = computeClusterChange(
        planFor(raw(now)),
        parseDeployedState(stateOf(planFor(raw(before)))),
      );
      for (const node of planFor(raw(now)).loadBalancers) {
        const between = getDeployedVrrpSettings(
          new ServerConfig(renderTemporaryBundle(planFor(raw(now)), node, { transitions }, SAMPLES)),
        );
        const { transport, members } = between["INTERN"]!;
        assert.deepEqual([between["EXTERN"]!.transport, transport], [now, before]);
        const own = planFor(raw(now)).loadBalancers.map(({ internal }) => internal);
        assert.deepEqual(members, before === "unicast" ? own.sort() : [node.internal]);
      }
    }
  });

  test("load balancers always share a VRRP instance, for any sequence of changes and interrupted runs", async () => {
    const settings = [];
    for (const transport of ["unicast", "multicast"])
      for (const ipv4 of [51, 61])
        for (const internal of [53, 63])
          for (const [primary, other] of [VIPS, [...VIPS].reverse()]) {
            const vips = { www: { ipv4: primary, primary: true }, api: { ipv4: other } };
            settings.push(advertsFromPlan(ipv4Only({ vips, vrrp: { transport, routerIds: { ipv4, internal } } })));
          }
    const setting = fc.constantFrom(...settings);
    const run = fc.record({ setting, cut: fc.option(fc.nat(6), { nil: undefined }) });
    await fc.assert(
      fc.property(setting, fc.array(run, { minLength: 1, maxLength: 5 }), (first, runs) => {
        let machines = [first, first, first];
        for (const { setting: next, cut = 6 } of runs) {
          const way = findCompatibleVrrpSettings(machines, next);
          const uniform = machines.every((each) => JSON.stringify(each) === JSON.stringify(machines[0]));
          assert.ok(way ?? !uniform, "any change must be possible when all load balancers have the same settings");
          if (!way) continue;
          const steps = [way, way, way, next, next, next];
          for (const [index, step] of steps.slice(0, cut).entries()) {
            machines = machines.map((each, at) => (at === index % 3 ? step : each));
            for (const each of machines) assert.ok(machines.every((other) => shareVrrpInstance(each, other)));
          }
        }
      }),
    );
  });

  test("VRRP version 2 instances with different advert intervals are incompatible", () => {
    // INTERN uses version 3, so it keeps the load balancers in contact as long as its router ID is unchanged.
    const vrrp = (advertInterval: number, internal: number): RawStack =>
      ipv4Only({ vrrp: { version: 2, advertInterval, routerIds: { ipv4: 51, internal } } });
    const now = advertsFromBundle(vrrp(1, 53));
    assert.deepEqual(findCompatibleVrrpSettings([now], advertsFromPlan(vrrp(2, 53))), advertsFromPlan(vrrp(2, 53)));
    const way = findCompatibleVrrpSettings([now], advertsFromPlan(vrrp(2, 63)))!;
    assert.deepEqual([way["EXTERN"]!.protocol, way["INTERN"]!.routerId], ["2, every 2 s, with a password", 53]);
    assert.deepEqual(findCompatibleVrrpSettings([now], advertsFromPlan(vrrp(1, 63))), advertsFromPlan(vrrp(1, 63)));
  });
});
