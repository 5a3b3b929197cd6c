import assert from "node:assert/strict";
import { test } from "node:test";
import { validateAndPlan } from "../../../../../../core/plan/load.ts";
import { renderBalancerAdoptionSettings } from "../../../../../../core/hosts/render/existing.ts";
import { renderLoadBalancerFiles } from "../../../../../../core/tiers/balancer/render/balancerFiles.ts";
import { renderServerSecrets } from "../../../../../../core/push/render/secrets.ts";
import { DerivedSecrets } from "../../../../../../core/secrets/derive.ts";
import { dualStack, type RawStack, stackOnExistingHosts } from "../../../../../support/specs.ts";

const certificates = { www: { acme: { domains: ["www.example.com"], email: "ops@example.com" } } };
const planStack = (raw: RawStack) => validateAndPlan(raw, "dev", new Date("2027-01-01"));
const planService = (changes: RawStack) =>
  planStack(
    dualStack({ certificates, services: { web: { https: 443, certificate: "www", servers: "app", ...changes } } }),
  );

test("ACME needs port 80 and a recent OS release", () => {
  assert.deepEqual(planService({ http: 80 }).problems, []);
  assert.match(planService({ http: 8080 }).problems[0]!.cause, /`http: 80` on the VIP www/);
  assert.match(planStack(stackOnExistingHosts("debian-11", { certificates })).problems[0]!.cause, /runs debian-11/);
});

test("a host that is not an ACME domain causes a warning", () => {
  const { warnings } = planService({ http: 80, hosts: ["www.example.com", "shop.example.com"] });
  assert.match(
    warnings.find(({ path }) => path === "services.web.hosts")!.cause,
    /not valid for shop\.example\.com, so/,
  );
});

test("an existing host gets the ACME files, and records them so that its release removes them", () => {
  const { plan, secrets } = planStack(stackOnExistingHosts("debian-12", { certificates }));
  assert.ok(plan);
  const node = plan.loadBalancers[0]!;
  const paths = [
    ...renderLoadBalancerFiles(plan, node),
    ...renderServerSecrets(plan, node, secrets, new DerivedSecrets("root")),
  ].map(({ path }) => path);
  const pem = "/etc/haproxy/certs/www.pem";
  assert.ok(paths.includes("/etc/systemd/system/ha-cluster-acme.timer") && !paths.includes(pem));
  const settings = renderBalancerAdoptionSettings(plan, node);
  assert.deepEqual(
    [...paths, pem].filter((path) => !settings.includes(`OURS=${path}\n`)),
    [],
  );
});
