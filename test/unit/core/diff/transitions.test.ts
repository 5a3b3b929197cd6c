import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { computeClusterChange, NO_OPERATOR_OVERRIDES } from "../../../../core/diff/change";
import { renderConfigTextByServer } from "../../../../core/diff/files";
import { checkDiff } from "../../../../core/diff/checkDiff";
import { EncryptedSecret } from "../../../../core/base/encrypted";
import { createPlan } from "../../../../core/plan/plan";
import { testRefusedChange, SECRETS } from "../../../support/changes";
import { CERTIFICATE, dualStack, stackOnExistingHosts, ipv4Only, specOf } from "../../../support/specs";
import { SAMPLES } from "../../../support/samples";
import { parseDeployedState } from "../../../../core/state/parseState";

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
