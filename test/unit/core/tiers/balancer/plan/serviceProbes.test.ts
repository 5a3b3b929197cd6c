import assert from "node:assert/strict";
import { test } from "node:test";
import { formatEndpoint } from "../../../../../../core/config/ip.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { planServiceProbes } from "../../../../../../core/tiers/balancer/plan/serviceProbes.ts";
import { dualStack, fullFeaturedStack, type RawStack, specOf } from "../../../../../support/specs.ts";

function listProbes(stack: RawStack): string[] {
  const plan = createPlan(specOf(stack));
  return planServiceProbes(plan, plan.loadBalancers[0]!.haproxy).map(({ requests, ...bind }) =>
    [
      formatEndpoint(bind),
      ...requests.map(({ service, scheme, host = "", path }) => `${service}=${scheme}://${host}${path}`),
    ].join(" "),
  );
}

test("every public port is probed on both families, with a request only where a service answers HTTP", () => {
  assert.deepEqual(listProbes(fullFeaturedStack()).sort(), [
    "203.0.113.100:443 web=https://www.example.com/",
    "203.0.113.100:80",
    "203.0.113.101:5672",
    "203.0.113.101:80",
    "203.0.113.101:8443 api=https://www.example.com/",
    "203.0.113.102:443 web=https://www.example.com/",
    "203.0.113.102:80",
    "[2001:db8:45:67bb::1]:443 web=https://www.example.com/",
    "[2001:db8:45:67bb::1]:80",
    "[2001:db8:45:67bb::2]:5672",
    "[2001:db8:45:67bb::2]:80",
    "[2001:db8:45:67bb::2]:8443 api=https://www.example.com/",
  ]);
});

test("services that share a port each get one request that is routed to them, except during maintenance", () => {
  const services = {
    web: { http: 80 },
    api: { http: 80, hosts: ["api.acme.example"], paths: ["/v1", "/v2"] },
    tenants: { http: 80, hosts: ["*.acme.example"] },
    shop: { http: 80, hosts: ["shop.acme.example"], maintenance: true },
  };
  assert.deepEqual(
    listProbes(dualStack({ services, certificates: {} }))[0]!
      .split(" ")
      .slice(1)
      .sort(),
    ["api=http://api.acme.example/v1", "tenants=http://any-other-name.acme.example/", "web=http://203.0.113.100/"],
  );
});

test("the default redirect is not mistaken for the application's response", () => {
  const certificates = { www: { acme: { domains: ["www.example.com"], email: "ops@example.com" } } };
  assert.deepEqual(
    listProbes(dualStack({ certificates })).filter((probe) => probe.startsWith("203.")),
    ["203.0.113.100:80", "203.0.113.100:443 web=https://www.example.com/"],
  );
});
