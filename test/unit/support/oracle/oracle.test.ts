import assert from "node:assert/strict";
import { test } from "node:test";
import { createPlan, type Plan, type PlannedLoadBalancer } from "../../../../core/plan/plan.ts";
import { assertPlanFollowsSpec } from "../../../support/oracle/oracle.ts";
import { assertRenderedFiles } from "../../../support/oracle/renderedFiles.ts";
import { fullFeaturedStack, specOf } from "../../../support/specs.ts";

const SPEC = specOf(fullFeaturedStack());

const PLANNER_BUGS: Record<string, (balancer: PlannedLoadBalancer, plan: Plan) => unknown> = {
  "a VIP without an address pair": ({ externalPairs }) => externalPairs.pop(),
  "a VIP in no VRRP instance": ({ syncGroup }) => syncGroup.instances[0]!.excludedAddresses.pop(),
  "a missing VRRP peer": ({ syncGroup }) => syncGroup.instances[0]!.peers.pop(),
  "a router ID that differs between load balancers": ({ syncGroup }) => (syncGroup.instances[0]!.routerId = 9),
  "a failing master that keeps the VIPs": ({ syncGroup }) => (syncGroup.scripts[0]!.weight = -40),
  "a duplicate bind": ({ haproxy: { frontends } }) => frontends[0]!.binds.push(frontends[0]!.binds[0]!),
  "an HTTPS bind without a certificate": ({ haproxy }) => delete haproxy.frontends[1]!.binds[0]!.certificate,
  "a rule for the wrong service": ({ haproxy }) => (haproxy.frontends[1]!.rules[0]!.action = { backend: "web" }),
  "a missing backend server": ({ haproxy }) => haproxy.backends[0]!.servers.pop(),
  "a second writer": ({ haproxy }) => (haproxy.backends.at(-1)!.servers[1]!.backup = false),
  "metrics that are served to everybody": ({ haproxy }) => (haproxy.metrics.from = ["0.0.0.0/0"]),
  "retries that end too early": ({ haproxy }) => (haproxy.timers.retries = 1),
  "a client timeout that interrupts queries": ({ haproxy }) => delete haproxy.frontends.at(-1)!.clientTimeout,
  "a blocked service port": (_, { firewall }) => firewall.flows["lb-external"].pop(),
  "a database that is open to everybody": (_, { firewall }) => (firewall.cloudFlows.database![1]!.from = []),
  "two bootstrap nodes": (_, { databases }) => databases.forEach((node) => (node.isBootstrapNode = true)),
};

/** The copy shares no object between servers, so that a change affects one place. */
function copyPlan(): Plan {
  return JSON.parse(JSON.stringify(createPlan(SPEC))) as Plan;
}

test("the oracle accepts a correct plan, and finds each kind of planner bug", () => {
  assertPlanFollowsSpec(SPEC, copyPlan());
  for (const [bug, introduce] of Object.entries(PLANNER_BUGS)) {
    const plan = copyPlan();
    introduce(plan.loadBalancers[0]!, plan);
    assert.throws(() => assertPlanFollowsSpec(SPEC, plan), assert.AssertionError, bug);
  }
});

test("the oracle finds a dropped, duplicated or altered line in a rendered file", () => {
  const plan = createPlan(SPEC);
  for (const [before, after] of [
    [/ ssl crt \S+/, ""],
    [/^ +bind .*\n/m, "$&$&"],
    [":8080 check", ":8080"],
    ["        INTERN\n", ""],
    [/priority \d+/, "priority 7"],
    ["policy drop", "policy accept"],
    [/ip saddr \S+ tcp dport 22/, "meta nfproto ipv4 tcp dport 22"],
  ] as const)
    assert.throws(
      () => assertRenderedFiles(plan, (text) => text.replace(before, after)),
      assert.AssertionError,
      String(before),
    );
});
