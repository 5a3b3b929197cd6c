import assert from "node:assert/strict";
import { test } from "node:test";
import { selectLoggingBalancers } from "../../../../commands/logs/accessLogs.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { renderLoadBalancerFiles } from "../../../../core/tiers/balancer/render/balancerFiles.ts";
import { dualStack, type RawStack, specOf, stackOnExistingHosts } from "../../../support/specs.ts";

function select(stack: RawStack, server?: string): string[] {
  const plan = createPlan(specOf(stack));
  const machines = plan.loadBalancers.map((node) => ({
    id: node.id,
    name: node.hostname,
    files: renderLoadBalancerFiles(plan, node),
  }));
  return selectLoggingBalancers(machines, server).map(({ id }) => id);
}

test("all load balancers are selected, or the one with the given ID or host name", () => {
  assert.deepEqual(select(dualStack()).sort(), ["lb-dc1", "lb-dc2", "lb-dc3"]);
  for (const server of ["lb-dc2", "dev-lb-dc2"]) assert.deepEqual(select(dualStack(), server), ["lb-dc2"]);
  assert.throws(() => select(dualStack(), "app-dc1-1"), /Choose one of: lb-dc1, lb-dc2, lb-dc3/);
});

test("a stack without an access log gets an explanation", () => {
  assert.throws(() => select(dualStack({ haproxy: { accessLogDays: 0 } })), /`haproxy.accessLogDays` is not 0/);
  assert.throws(() => select(stackOnExistingHosts("debian-12")), /existing hosts/);
});
