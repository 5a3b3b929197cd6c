import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { computeClusterChange, NO_OPERATOR_OVERRIDES } from "../../../../core/diff/change.ts";
import { renderConfigTextByServer } from "../../../../core/diff/files.ts";
import { checkDiff } from "../../../../core/diff/checkDiff.ts";
import { EncryptedSecret } from "../../../../core/base/encrypted.ts";
import { createPlan, type Plan } from "../../../../core/plan/plan.ts";
import {
  testRefusedChange,
  SECRETS,
  findChangeProblems,
  ACCEPTED_QUORUM_RISK,
  withoutPort,
} from "../../../support/changes.ts";
import {
  CERTIFICATE,
  dualStack,
  stackOnExistingHosts,
  ipv4Only,
  specOf,
  type RawStack,
} from "../../../support/specs.ts";
import { SAMPLES } from "../../../support/samples.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { findCompatibleVrrpSettings, getPlannedVrrpSettings } from "../../../../core/tiers/balancer/diff/adverts.ts";
import { summarizeDiff } from "../../../../core/diff/summarizeDiff.ts";
import { stateOf, withServedSite } from "../../../support/state.ts";
import type { StateResource } from "../../../../core/state/resources.ts";

const withSecondCertificate = {
  certificates: {
    ...(dualStack()["certificates"] as object),
    api: { certificate: CERTIFICATE, privateKey: new EncryptedSecret() },
  },
  services: {
    web: { http: 80, https: 443, certificate: "www", servers: "app", healthCheck: "/healthz" },
    api: { https: 8443, certificate: "api", servers: "app" },
  },
};

describe("restrictions on two-step changes", () => {
  for (const [what, key, changes] of [
    ["changing the database port", "database.port", { database: { port: 3307 } }],
    ["adding a read port", "database.readPort", { database: { readPort: 3307 } }],
    ["changing the internal VIP", "internal.vip", { internal: { cidr: "198.51.100.0/24", vip: "198.51.100.2" } }],
    ["changing the router IDs", "vrrp.routerIds", { vrrp: { routerIds: { ipv4: 61, ipv6: 62, internal: 63 } } }],
  ] as const) {
    const one = { www: { ipv4: "203.0.113.100", ipv6: "2001:db8:45:67bb::1", primary: true } };
    testRefusedChange(
      `refuses ${what} while adding a VIP`,
      {
        before: dualStack({ vips: one }),
        now: dualStack({ ...changes, vips: { ...one, api: { ipv4: "203.0.113.101" } } }),
      },
      key,
      /^cannot be changed in the same run that adds `203\.0\.113\.101`: the load balancers would need/,
      /use two runs/,
    );
    testRefusedChange(
      `refuses ${what} while enabling IPv6`,
      {
        before: ipv4Only(),
        now: dualStack(key === "vrrp.routerIds" ? { vrrp: { routerIds: { ipv4: 61, internal: 63 } } } : changes),
      },
      key,
      /same run that adds `2001:db8:45:67bb::1` and `external\.ipv6`:/,
      /use two runs/,
    );
    testRefusedChange(
      `refuses ${what} while adding a certificate`,
      {
        now: dualStack({ ...changes, ...withSecondCertificate }),
      },
      key,
      /same run that adds `certificates\.api`:/,
      /use two runs/,
    );
    testRefusedChange(
      `refuses ${what} in a run that stops servers`,
      { now: dualStack({ ...changes, loadBalancers: { flavor: "m1.large" } }) },
      "loadBalancers.flavor",
      /would stop servers in the same run as a two-step change that needs all servers running \(lb-dc\d: .+\)/,
      /use two runs/,
    );
  }
  testRefusedChange(
    "refuses a read port that applications still write to",
    { now: dualStack({ database: { port: 3307, readPort: 3306 } }) },
    "database.readPort",
    /^3306 is the port that applications write to until/,
    /use two runs: first change `database.port`/,
  );
  testRefusedChange(
    "refuses changing the VRRP transport while adding a certificate",
    {
      before: ipv4Only(),
      now: ipv4Only({ ...withSecondCertificate, vrrp: { transport: "multicast" } }),
    },
    "vrrp.transport",
    /same run that adds `certificates\.api`:/,
    /use two runs/,
  );
  testRefusedChange(
    "refuses changing the database port while an application server's setup is unfinished",
    {
      now: dualStack({ database: { port: 3307 } }),
      state: (all) => all.filter(({ urn }) => !urn.endsWith("::app-dc1-1-config")),
      pending: (all) =>
        all.filter(({ urn }) => urn.endsWith("::app-dc1-1-config")).map((resource) => ({ type: "creating", resource })),
    },
    "database.port",
    /cannot be changed while the setup of `app-dc1-1` is unfinished: it may already be running/,
    /first run `pulumi up` with the previous stack file/,
  );
  testRefusedChange(
    "refuses new router IDs after an interrupted run left the load balancers with different ones",
    {
      before: ipv4Only(),
      now: ipv4Only({ vrrp: { routerIds: { ipv4: 71, internal: 73 } } }),
      state: (all) =>
        all.map((each) => {
          const { stdin } = each.inputs ?? {};
          if (!each.urn.endsWith("::lb-dc3-config") || typeof stdin !== "string") return each;
          return {
            ...each,
            inputs: { stdin: stdin.replace("router_id 51", "router_id 61").replace("router_id 53", "router_id 63") },
          };
        }),
    },
    "vrrp.routerIds",
    /an interrupted run has left the load balancers with different settings/,
    /first run `pulumi up` with the router IDs and transport of the interrupted run, or with those from before that run/,
  );
  const same = (text: string): string => text;
  // An older release sent IPv6 adverts with hop limit 64, which peers that require 255 discard.
  const former = (text: string): string => text.replaceAll(/^ +unicast_ttl 255\n/gm, "").replaceAll(" min_ttl 255", "");
  for (const [title, routerIds, release, refused] of [
    ["all router ids at once", { ipv4: 61, ipv6: 62, internal: 63 }, same, true],
    ["two of three router ids", { ipv4: 61, ipv6: 62, internal: 13 }, same, false],
    ["all router IDs except the IPv6 one", { ipv4: 61, ipv6: 14, internal: 63 }, same, false],
    [
      "all router IDs except the IPv6 one, during the upgrade to hop limit 255",
      { ipv4: 61, ipv6: 14, internal: 63 },
      former,
      true,
    ],
  ] as const) {
    test(`on existing hosts, changing ${title} is ${refused ? "refused" : "allowed"}`, () => {
      const built = createPlan(specOf(stackOnExistingHosts()));
      const state = Object.entries(renderConfigTextByServer(built, SAMPLES)).map(([id, stdin]) => ({
        urn: `urn:pulumi:dev::ha-cluster::x$command:remote:Command::${id}-config`,
        type: "command:remote:Command",
        inputs: { stdin: release(stdin) },
      }));
      const planned = createPlan(
        specOf(stackOnExistingHosts("debian-12", { vrrp: { routerIds, transport: "multicast" } })),
      );
      const standing = parseDeployedState(state);
      const problems = checkDiff(
        planned,
        NO_OPERATOR_OVERRIDES,
        SECRETS,
        standing,
        computeClusterChange(planned, standing),
      );
      assert.deepEqual(
        problems.map(({ path, hint }) => [path, hint]),
        refused
          ? [
              [
                "vrrp.routerIds",
                "change at most two instances in one `pulumi up`, and the last one in the next. Change none in the first run after upgrading ha-cluster",
              ],
            ]
          : [],
      );
    });
  }
});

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
    const standing = withServedSite(parseDeployedState(stateOf(planFor(dualStack()))), planFor(dualStack()));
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
