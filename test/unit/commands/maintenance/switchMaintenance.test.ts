import assert from "node:assert/strict";
import { test } from "node:test";
import { selectServices, switchMaintenance } from "../../../../commands/maintenance/switchMaintenance.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { renderLoadBalancerFiles } from "../../../../core/tiers/balancer/render/balancerFiles.ts";
import { ipv4Only, type RawStack, specOf, stackOnExistingHosts } from "../../../support/specs.ts";

function deploy(stack: RawStack) {
  const plan = createPlan(specOf(stack));
  return plan.loadBalancers.map((node) => ({ files: renderLoadBalancerFiles(plan, node) }));
}

const deployServices = (services: RawStack) => deploy(ipv4Only({ certificates: {}, services }));

test("a service needs no name if it is the only HTTP service", () => {
  assert.deepEqual(selectServices(deployServices({ web: { http: 80 }, mail: { tcp: 25 } }), "on", []), ["web"]);
  assert.throws(() => selectServices(deployServices({ web: { http: 80 }, api: { http: 81 } }), "on", []), /api/);
});

test("a service that some load balancer cannot switch is refused", () => {
  const [first] = deployServices({ web: { http: 80 }, api: { http: 81 }, mail: { tcp: 25 } });
  const [, second] = deployServices({ web: { http: 80 }, mail: { tcp: 25 } });
  for (const name of ["api", "mail", "typo"])
    assert.throws(() => selectServices([first!, second!], "on", ["web", name]), new RegExp(name));
  assert.throws(() => selectServices(deploy(stackOnExistingHosts("ubuntu-20.04")), "on", []), /2\.2/);
});

test("the switch cannot end what the stack file sets", () => {
  const balancers = deployServices({ web: { http: 80, maintenance: true }, api: { http: 81, deny: ["192.0.2.0/24"] } });
  assert.throws(() => selectServices(balancers, "off", ["web"]), /services\.web\.maintenance/);
  assert.deepEqual(selectServices(balancers, "off", ["api"]), ["api"]);
});

test("with an unreachable load balancer, the switch succeeds only if the active one confirms it", async () => {
  const switchWithout = (unreachable: string) => {
    const run = (name: string) =>
      Promise.resolve({ code: name === unreachable ? 255 : 0, stdout: name === "lb1" ? "active\n" : "", stderr: "" });
    return switchMaintenance({ run }, ["lb1", "lb2"], { state: "on", services: ["web"], who: "ann" });
  };
  assert.deepEqual([(await switchWithout("lb2")).isDone, (await switchWithout("lb1")).isDone], [true, false]);
});
