import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { describeLostAccess } from "../../../core/tiers/balancer/diff/describeLostAccess.ts";
import { parseDeployedState } from "../../../core/state/parseState.ts";
import { readServedSites } from "../../../core/state/legacy/readServedSites.ts";
import { validateAndPlan } from "../../../core/plan/load.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import { listDistinctSites, planServedSite } from "../../../core/tiers/balancer/plan/servedSite.ts";
import { type Config, releasedState, STACKS } from "./released.ts";
import { Sandbox } from "./sandbox.ts";

const sandbox = new Sandbox();

function planStack(config: Config): Plan {
  const { plan, problems } = validateAndPlan(config, "acme", new Date(), undefined, sandbox.path);
  return plan ?? assert.fail(JSON.stringify(problems));
}

describe("releases that did not record what they serve", () => {
  for (const release of ["1ccc81ab", "65dddb98", "a8e81376"] as const)
    test(`upgrading from ${release} takes nothing away, unless the stack file does`, () => {
      const deployed = parseDeployedState(releasedState(release));
      const listLosses = (changes: Config): string[] =>
        describeLostAccess(planStack({ ...STACKS["dual-stack"], ...changes }), deployed);
      assert.deepEqual(listLosses({}), []);
      assert.deepEqual(listLosses({ services: { web: { http: 80, maintenance: true } }, certificates: {} }), [
        "http://203.0.113.100/, http://[2001:db8:45:67bb::1]/: all clients get the 503 MAINTENANCE page",
        "https://203.0.113.100/, https://[2001:db8:45:67bb::1]/: NO LONGER SERVED",
      ]);
    });

  test("every kind of rule is read back from the files of a8e81376", () => {
    const deployed = parseDeployedState(releasedState("a8e81376", "services"));
    const plan = planStack(STACKS.services);
    const expected = { ...planServedSite(plan), certificates: { www: {} } };
    assert.deepEqual(readServedSites(deployed), listDistinctSites([expected]));
    assert.deepEqual(describeLostAccess(plan, deployed), []);
  });

  test("a replaced certificate, whose names are unknown, is reported with the new names", () => {
    const certificates = { www: { acme: { domains: ["example.com"], email: "ops@example.com" } } };
    const plan = planStack({ ...STACKS["dual-stack"], certificates });
    assert.match(
      describeLostAccess(plan, parseDeployedState(releasedState("a8e81376"))).join("\n"),
      /^https:.*: the certificate changes; clients REJECT it for names other than example.com$/m,
    );
  });

  test("with `ownConfig`, lost endpoints and edits are reported, and comments are not", () => {
    const deployed = parseDeployedState(releasedState("a8e81376", "own-config"));
    const listLosses = (extraLine: string, changes: Config = {}): string[] => {
      sandbox.write(
        "load-balancers/all/etc/haproxy/haproxy.cfg",
        `listen web\n  bind 203.0.113.100:80\n  server web1 198.51.100.31:80\n${extraLine}`,
      );
      return describeLostAccess(planStack({ ...STACKS["own-config"], ...changes }), deployed);
    };
    sandbox.write(
      "load-balancers/all/etc/keepalived/keepalived.conf",
      "vrrp_instance WEB {\n  interface eth0\n  virtual_router_id 51\n  virtual_ipaddress {\n    203.0.113.100/24\n  }\n}\n",
    );
    assert.deepEqual(listLosses("  # a comment\n"), []);
    assert.match(listLosses("  tcp-request connection reject\n").join("\n"), /^impact UNKNOWN/);
    assert.deepEqual(listLosses("", { vips: { www: { ipv4: "203.0.113.100", ipv6: "2001:db8:45::101" } } }), [
      "tcp://[2001:db8:45::100]:80: NO LONGER SERVED",
    ]);
  });
});
