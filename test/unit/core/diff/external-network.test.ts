import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { findCompatibleVrrpSettings, getPlannedVrrpSettings } from "../../../../core/diff/adverts";
import { computeClusterChange } from "../../../../core/diff/change";
import { renderConfigTextByServer } from "../../../../core/diff/files";
import { summarizeDiff } from "../../../../core/diff/summarizeDiff";
import { createPlan, type Plan } from "../../../../core/plan/plan";
import { findChangeProblems, testRefusedChange, ACCEPTED_QUORUM_RISK, withoutPort } from "../../../support/changes";
import { dualStack, ipv4Only, type RawStack, specOf } from "../../../support/specs";
import { stateOf } from "../../../support/state";
import { SAMPLES } from "../../../support/samples";
import { parseDeployedState } from "../../../../core/state/parseState";
import type { StateResource } from "../../../../core/state/resources";

const OLD = { prefix: "2001:db8:45::/48", gateway: "2001:db8:45::1" };
const NEW = { prefix: "2001:db8:46::/48", gateway: "2001:db8:46::1" };
const V4 = { cidr: "203.0.113.0/24", gateway: "203.0.113.1" };
const NEW4 = { cidr: "192.0.2.0/24", gateway: "192.0.2.1" };
const RANGES = ["203.0.113.96/28", "2001:db8:45:67bb::/64", "2001:db8:46:67bb::/64"];
const WWW = { ipv4: "203.0.113.100", ipv6: "2001:db8:45:67bb::1", primary: true };

/** A stack file that moves to the new IPv6 prefix, with VIPs in both the old and the new prefix. */
const stackWithNewPrefix = (changes: RawStack = {}): RawStack =>
  dualStack({
    external: { ipv4: V4, ipv6: { ...NEW, former: OLD.prefix }, vipRanges: RANGES },
    vips: { www: WWW, there: { ipv6: "2001:db8:46:67bb::1" } },
    ...changes,
  });

const planFor = (raw: RawStack): Plan => createPlan(specOf(raw));

describe("changing the external network", () => {
  test("is allowed together with new VIPs in that network and with other two-step changes", () => {
    assert.deepEqual(findChangeProblems({ now: stackWithNewPrefix() }), []);
    assert.deepEqual(findChangeProblems({ now: stackWithNewPrefix({ database: { port: 3307 } }) }), []);
    assert.deepEqual(
      findChangeProblems({
        before: ipv4Only(),
        now: ipv4Only({
          external: { ipv4: { ...NEW4, former: V4.cidr }, vipRanges: ["203.0.113.96/28"] },
        }),
      }),
      [],
    );
  });

  test("the summary shows each load balancer's transitional configuration", () => {
    const now = planFor(stackWithNewPrefix());
    const standing = parseDeployedState(stateOf(planFor(dualStack())));
    const said = summarizeDiff(computeClusterChange(now, standing), standing, renderConfigTextByServer(now, SAMPLES));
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
          stateOf(planFor(dualStack())).map((each) =>
            each.urn.endsWith("::lb-dc1-external") ? { ...each, outputs: { ...each.outputs, allFixedIps } } : each,
          ),
        ),
      ).servers.find(({ id }) => id === "lb-dc1")!.sshAddress;
    for (const both of [
      ["192.0.2.11", "203.0.113.11", "2001:db8:45:b::1"],
      ["203.0.113.11", "2001:db8:45:b::1", "203.0.113.99"],
    ])
      assert.equal(reached(both), "203.0.113.11");
    assert.equal(reached(["192.0.2.11", "203.0.113.11"], withoutPort("lb-dc1-external")), undefined);
  });

  testRefusedChange(
    "refuses a new prefix while a load balancer's external port is missing",
    { now: stackWithNewPrefix(), state: withoutPort("lb-dc1-external") },
    "external.ipv6.prefix",
    /cannot be changed while `lb-dc1` has no external port/,
    /ha-cluster verify --repair/,
  );

  test("enabling or disabling IPv6 needs no transitional configuration", () => {
    const [with6, without] = [dualStack(), ipv4Only()].map(planFor) as [Plan, Plan];
    assert.deepEqual(computeClusterChange(without, parseDeployedState(stateOf(with6))).transitions, {});
    assert.deepEqual(computeClusterChange(with6, parseDeployedState(stateOf(without))).transitions, {});
  });

  test("a VRRP instance whose source addresses change is not relied on during the transition", () => {
    const adverts = (raw: RawStack) => getPlannedVrrpSettings(planFor(raw).loadBalancers[0]!.syncGroup);
    const ids = { vrrp: { routerIds: { ipv4: 61, ipv6: 52, internal: 63 } } };
    // Only EXTERN6 keeps its router ID, but its source addresses change. So INTERN must stay unchanged at first.
    const way = findCompatibleVrrpSettings(
      [adverts(dualStack())],
      adverts(stackWithNewPrefix({ ...ids, vips: { www: WWW } })),
    )!;
    assert.deepEqual([way["EXTERN"]!.routerId, way["INTERN"]!.routerId], [61, 53]);
  });

  testRefusedChange(
    "refuses adding a certificate in the same run",
    {
      now: stackWithNewPrefix({
        certificates: { ...(dualStack().certificates as object), api: certificate() },
        services: { ...(dualStack().services as object), api: { https: 8443, certificate: "api", servers: "app" } },
      }),
    },
    "external.ipv6.prefix",
    /^cannot be changed in the same run that adds `certificates\.api`/,
    /use two runs/,
  );
  testRefusedChange(
    "refuses a VIP that is still a load balancer's address",
    {
      now: stackWithNewPrefix({
        external: { ipv4: V4, ipv6: { ...NEW, former: OLD.prefix }, vipRanges: [...RANGES, "2001:db8:45:b::/64"] },
        vips: { www: WWW, there: { ipv6: "2001:db8:45:b::1" } },
      }),
    },
    "vips.there.ipv6",
    /^2001:db8:45:b::1 is still the address of lb-dc1 until the end of this run$/,
    /change the load balancer addresses first/,
  );
  testRefusedChange(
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

  const stackWithBalancerAddresses = (loadBalancers: string[], changes: RawStack = {}): RawStack =>
    dualStack({ external: { ipv4: { ...V4, loadBalancers }, ipv6: OLD, vipRanges: RANGES.slice(0, 2) }, ...changes });

  test("allows moving load balancers to unused addresses in the same network", () => {
    assert.deepEqual(findChangeProblems({ now: stackWithBalancerAddresses(["203.0.113.14-203.0.113.16"]) }), []);
    assert.deepEqual(findChangeProblems({ now: stackWithBalancerAddresses(["203.0.113.11-203.0.113.13"]) }), []);
  });
  testRefusedChange(
    "refuses an address that another load balancer still uses",
    { now: stackWithBalancerAddresses(["203.0.113.12", "203.0.113.20-203.0.113.21"]) },
    "external.ipv4.loadBalancers",
    /^gives lb-dc1 the address 203\.0\.113\.12, which belongs to lb-dc2 until the end of this run$/,
    /use two runs: move the load balancers to unused addresses/,
  );
  testRefusedChange(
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
  testRefusedChange(
    "refuses reusing the address of a load balancer that is removed in the same run",
    {
      now: stackWithBalancerAddresses(["203.0.113.20", "203.0.113.11", "203.0.113.21"], {
        datacenters: { dc2: {}, dc3: {} },
        quorumRisk: ACCEPTED_QUORUM_RISK,
        mayDelete: ["db-dc1"],
      }),
    },
    "external.ipv4.loadBalancers",
    /^gives lb-dc2 the address 203\.0\.113\.11, which belongs to lb-dc1 until the end of this run$/,
    /use two runs/,
  );
  testRefusedChange(
    "refuses a VIP at the address of a load balancer that is removed in the same run",
    {
      now: dualStack({
        datacenters: { dc2: {}, dc3: {} },
        quorumRisk: ACCEPTED_QUORUM_RISK,
        mayDelete: ["db-dc1"],
        external: { ipv4: V4, ipv6: OLD, vipRanges: [...RANGES.slice(0, 2), "203.0.113.11"] },
        vips: { www: WWW, there: { ipv4: "203.0.113.11" } },
      }),
    },
    "vips.there.ipv4",
    /^203\.0\.113\.11 is still the address of lb-dc1 until the end of this run$/,
    /change the load balancer addresses first/,
  );
  testRefusedChange(
    "refuses a new load balancer at the address of a VIP that is removed in the same run",
    {
      before: stackWithBalancerAddresses(["203.0.113.20-203.0.113.21"], {
        datacenters: { dc2: {}, dc3: {} },
        quorumRisk: ACCEPTED_QUORUM_RISK,
        vips: { www: WWW, there: { ipv4: "203.0.113.105" } },
      }),
      now: stackWithBalancerAddresses(["203.0.113.20-203.0.113.21", "203.0.113.105"]),
    },
    "external.ipv4.loadBalancers",
    /^gives lb-dc1 the address 203\.0\.113\.105, which is still a VIP until the end of this run$/,
    /remove that VIP and run/,
  );
  testRefusedChange(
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
  testRefusedChange(
    "refuses an explicit load balancer address that is still a VIP",
    {
      now: stackWithBalancerAddresses(["203.0.113.14", "203.0.113.100", "203.0.113.16"], {
        vips: { www: { ipv4: "203.0.113.101", ipv6: WWW.ipv6 } },
      }),
    },
    "external.ipv4.loadBalancers",
    /^gives lb-dc2 the address 203\.0\.113\.100, which is still a VIP until the end of this run$/,
    /remove that VIP and run/,
  );
  testRefusedChange(
    "refuses new load balancer addresses while an external port is missing",
    { now: stackWithBalancerAddresses(["203.0.113.14-203.0.113.16"]), state: withoutPort("lb-dc1-external") },
    "external.ipv4.loadBalancers",
    /cannot be changed while `lb-dc1` has no external port/,
    /ha-cluster verify --repair/,
  );
});

function certificate(): unknown {
  return (dualStack().certificates as Record<string, unknown>)["www"];
}
