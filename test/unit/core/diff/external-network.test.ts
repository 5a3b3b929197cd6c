import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { findTransitionAdverts, plannedAdverts } from "../../../../core/diff/adverts";
import { computeChange } from "../../../../core/diff/change";
import type { StateResource } from "../../../../core/diff/deployed";
import { renderBundles } from "../../../../core/diff/files";
import { summarizeDiff } from "../../../../core/diff/summarizeDiff";
import { createPlan, type Plan } from "../../../../core/plan/plan";
import { found, refuses, RISK, withoutPort } from "../../../support/changes";
import { dualStack, ipv4Only, type Raw, specOf } from "../../../support/specs";
import { stateOf } from "../../../support/state";
import { SAMPLES } from "../../../support/samples";
import { parseDeployedState } from "../../../../core/diff/parseState";

const OLD = { prefix: "2001:db8:45::/48", gateway: "2001:db8:45::1" };
const NEW = { prefix: "2001:db8:46::/48", gateway: "2001:db8:46::1" };
const V4 = { cidr: "203.0.113.0/24", gateway: "203.0.113.1" };
const NEW4 = { cidr: "192.0.2.0/24", gateway: "192.0.2.1" };
const RANGES = ["203.0.113.96/28", "2001:db8:45:67bb::/64", "2001:db8:46:67bb::/64"];
const WWW = { ipv4: "203.0.113.100", ipv6: "2001:db8:45:67bb::1", primary: true };

/** A stack file that moves to the new IPv6 prefix, with VIPs in both the old and the new prefix. */
const moved = (changes: Raw = {}): Raw =>
  dualStack({
    external: { ipv4: V4, ipv6: { ...NEW, former: OLD.prefix }, vipRanges: RANGES },
    vips: { www: WWW, there: { ipv6: "2001:db8:46:67bb::1" } },
    ...changes,
  });

const planned = (raw: Raw): Plan => createPlan(specOf(raw));

describe("changing the external network", () => {
  test("is allowed together with new VIPs in that network and with other two-step changes", () => {
    assert.deepEqual(found({ now: moved() }), []);
    assert.deepEqual(found({ now: moved({ database: { port: 3307 } }) }), []);
    assert.deepEqual(
      found({
        before: ipv4Only(),
        now: ipv4Only({
          external: { ipv4: { ...NEW4, former: V4.cidr }, vipRanges: ["203.0.113.96/28"] },
        }),
      }),
      [],
    );
  });

  test("the summary shows each load balancer's transitional configuration", () => {
    const now = planned(moved());
    const standing = parseDeployedState(stateOf(planned(dualStack())));
    const said = summarizeDiff(computeChange(now, standing), standing, renderBundles(now, SAMPLES));
    assert.match(
      said.join("\n"),
      /lb-dc1: .*; updated in two steps \(transitional configuration: 2001:db8:45:b::1 as well\)$/m,
    );
    assert.equal(said.at(-1), "customers: no impact");
  });

  test("SSH uses a load balancer's configured address, regardless of other addresses on its Neutron port", () => {
    const reached = (
      allFixedIps: string[],
      change = (all: StateResource[]): StateResource[] => all,
    ): string | undefined =>
      parseDeployedState(
        change(
          stateOf(planned(dualStack())).map((each) =>
            each.urn.endsWith("::lb-dc1-external") ? { ...each, outputs: { ...each.outputs, allFixedIps } } : each,
          ),
        ),
      ).servers.find(({ id }) => id === "lb-dc1")!.way;
    for (const both of [
      ["192.0.2.11", "203.0.113.11", "2001:db8:45:b::1"],
      ["203.0.113.11", "2001:db8:45:b::1", "203.0.113.99"],
    ])
      assert.equal(reached(both), "203.0.113.11");
    assert.equal(reached(["192.0.2.11", "203.0.113.11"], withoutPort("lb-dc1-external")), undefined);
  });

  refuses(
    "refuses a new prefix while a load balancer's external port is missing",
    { now: moved(), state: withoutPort("lb-dc1-external") },
    "external.ipv6.prefix",
    /cannot be changed while `lb-dc1` has no external port/,
    /ha-cluster verify --repair/,
  );

  test("enabling or disabling IPv6 needs no transitional configuration", () => {
    const [with6, without] = [dualStack(), ipv4Only()].map(planned) as [Plan, Plan];
    assert.deepEqual(computeChange(without, parseDeployedState(stateOf(with6))).moves, {});
    assert.deepEqual(computeChange(with6, parseDeployedState(stateOf(without))).moves, {});
  });

  test("a VRRP instance whose source addresses change is not relied on during the transition", () => {
    const adverts = (raw: Raw) => plannedAdverts(planned(raw).loadBalancers[0]!.syncGroup);
    const ids = { vrrp: { routerIds: { ipv4: 61, ipv6: 52, internal: 63 } } };
    // Only EXTERN6 keeps its router ID, but its source addresses change. So INTERN must stay unchanged at first.
    const way = findTransitionAdverts([adverts(dualStack())], adverts(moved({ ...ids, vips: { www: WWW } })))!;
    assert.deepEqual([way["EXTERN"]!.routerId, way["INTERN"]!.routerId], [61, 53]);
  });

  refuses(
    "refuses adding a certificate in the same run",
    {
      now: moved({
        certificates: { ...(dualStack().certificates as object), api: certificate() },
        services: { ...(dualStack().services as object), api: { https: 8443, certificate: "api", servers: "app" } },
      }),
    },
    "external.ipv6.prefix",
    /^cannot be changed in the same run that adds `certificates\.api`/,
    /use two runs/,
  );
  refuses(
    "refuses a VIP that is still a load balancer's address",
    {
      now: moved({
        external: { ipv4: V4, ipv6: { ...NEW, former: OLD.prefix }, vipRanges: [...RANGES, "2001:db8:45:b::/64"] },
        vips: { www: WWW, there: { ipv6: "2001:db8:45:b::1" } },
      }),
    },
    "vips.there.ipv6",
    /^2001:db8:45:b::1 is still the address of lb-dc1 until the end of this run$/,
    /change the load balancer addresses first/,
  );
  refuses(
    "refuses a network that gives a load balancer the address of a current VIP",
    {
      before: dualStack({
        external: { ipv4: V4, ipv6: OLD, vipRanges: [...RANGES.slice(0, 2), "203.0.113.128/25"] },
        vips: { www: { ...WWW }, there: { ipv4: "203.0.113.139" } },
      }),
      now: dualStack({
        external: {
          ipv4: { cidr: "203.0.113.128/26", gateway: "203.0.113.129" },
          ipv6: OLD,
          vipRanges: ["203.0.113.176/29", "2001:db8:45:67bb::/64"],
        },
        vips: { www: { ...WWW, ipv4: "203.0.113.180" } },
      }),
    },
    "external.ipv4.cidr",
    /^gives lb-dc1 the address 203\.0\.113\.139, which is still a VIP until the end of this run$/,
    /remove that VIP and run/,
  );

  const given = (loadBalancers: string[], changes: Raw = {}): Raw =>
    dualStack({ external: { ipv4: { ...V4, loadBalancers }, ipv6: OLD, vipRanges: RANGES.slice(0, 2) }, ...changes });

  test("allows moving load balancers to unused addresses in the same network", () => {
    assert.deepEqual(found({ now: given(["203.0.113.14-203.0.113.16"]) }), []);
    assert.deepEqual(found({ now: given(["203.0.113.11-203.0.113.13"]) }), []);
  });
  refuses(
    "refuses an address that another load balancer still uses",
    { now: given(["203.0.113.12", "203.0.113.20-203.0.113.21"]) },
    "external.ipv4.loadBalancers",
    /^gives lb-dc1 the address 203\.0\.113\.12, which belongs to lb-dc2 until the end of this run$/,
    /use two runs: move the load balancers to unused addresses/,
  );
  refuses(
    "refuses a /64 that another load balancer still uses",
    {
      now: dualStack({
        external: { ipv4: V4, ipv6: { ...OLD, firstSubnet: "2001:db8:45:c::/64" }, vipRanges: RANGES.slice(0, 2) },
      }),
    },
    "external.ipv6.firstSubnet",
    /^gives lb-dc2 the address 2001:db8:45:d::1, which belongs to lb-dc3 until the end of this run$/,
    /use two runs/,
  );
  refuses(
    "refuses reusing the address of a load balancer that is removed in the same run",
    {
      now: given(["203.0.113.20", "203.0.113.11", "203.0.113.21"], {
        datacenters: { dc2: {}, dc3: {} },
        quorumRisk: RISK,
        mayDelete: ["db-dc1"],
      }),
    },
    "external.ipv4.loadBalancers",
    /^gives lb-dc2 the address 203\.0\.113\.11, which belongs to lb-dc1 until the end of this run$/,
    /use two runs/,
  );
  refuses(
    "refuses a VIP at the address of a load balancer that is removed in the same run",
    {
      now: dualStack({
        datacenters: { dc2: {}, dc3: {} },
        quorumRisk: RISK,
        mayDelete: ["db-dc1"],
        external: { ipv4: V4, ipv6: OLD, vipRanges: [...RANGES.slice(0, 2), "203.0.113.11"] },
        vips: { www: WWW, there: { ipv4: "203.0.113.11" } },
      }),
    },
    "vips.there.ipv4",
    /^203\.0\.113\.11 is still the address of lb-dc1 until the end of this run$/,
    /change the load balancer addresses first/,
  );
  refuses(
    "refuses a new load balancer at the address of a VIP that is removed in the same run",
    {
      before: given(["203.0.113.20-203.0.113.21"], {
        datacenters: { dc2: {}, dc3: {} },
        quorumRisk: RISK,
        vips: { www: WWW, there: { ipv4: "203.0.113.105" } },
      }),
      now: given(["203.0.113.20-203.0.113.21", "203.0.113.105"]),
    },
    "external.ipv4.loadBalancers",
    /^gives lb-dc1 the address 203\.0\.113\.105, which is still a VIP until the end of this run$/,
    /remove that VIP and run/,
  );
  refuses(
    "refuses a new prefix length while a load balancer's external port is missing",
    {
      before: dualStack({
        external: {
          ipv4: { cidr: "203.0.113.128/26", gateway: "203.0.113.129" },
          ipv6: OLD,
          vipRanges: ["203.0.113.176/29", "2001:db8:45:67bb::/64"],
        },
        vips: { www: { ...WWW, ipv4: "203.0.113.180" } },
      }),
      now: dualStack({
        external: { ipv4: V4, ipv6: OLD, vipRanges: ["203.0.113.176/29", "2001:db8:45:67bb::/64"] },
        vips: { www: { ...WWW, ipv4: "203.0.113.180" } },
      }),
      state: withoutPort("lb-dc1-external"),
    },
    "external.ipv4.cidr",
    /cannot be changed while/,
    /ha-cluster verify --repair/,
  );
  refuses(
    "refuses an explicit load balancer address that is still a VIP",
    {
      now: given(["203.0.113.14", "203.0.113.100", "203.0.113.16"], {
        vips: { www: { ipv4: "203.0.113.101", ipv6: WWW.ipv6 } },
      }),
    },
    "external.ipv4.loadBalancers",
    /^gives lb-dc2 the address 203\.0\.113\.100, which is still a VIP until the end of this run$/,
    /remove that VIP and run/,
  );
  refuses(
    "refuses new load balancer addresses while an external port is missing",
    { now: given(["203.0.113.14-203.0.113.16"]), state: withoutPort("lb-dc1-external") },
    "external.ipv4.loadBalancers",
    /cannot be changed while `lb-dc1` has no external port/,
    /ha-cluster verify --repair/,
  );
});

function certificate(): unknown {
  return (dualStack().certificates as Record<string, unknown>)["www"];
}
