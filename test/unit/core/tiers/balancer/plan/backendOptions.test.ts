import assert from "node:assert/strict";
import { test } from "node:test";
import { checkBackendOptions } from "../../../../../../core/tiers/balancer/plan/checks/backendOptions.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { renderHaproxy } from "../../../../../../core/tiers/balancer/render/haproxy.ts";
import { dualStack, type RawStack, specOf, stackOnExistingHosts } from "../../../../../support/specs.ts";

const withService = (keys: RawStack): RawStack => ({ services: { web: { http: 80, ...keys } } });
const planHaproxyOf = (raw: RawStack) => createPlan(specOf(raw)).loadBalancers[0]!.haproxy;
const listProblemPaths = (raw: RawStack) =>
  [...checkBackendOptions(specOf(raw), createPlan(specOf(raw)))].map(({ path }) => path);

test("connections are reused by default only for ha-cluster's own runtimes", () => {
  const stacks = [dualStack(), dualStack(withService({ httpReuse: "never" })), stackOnExistingHosts()];
  assert.deepEqual(
    stacks.map((raw) => planHaproxyOf(raw).backends[0]!.reuse),
    ["always", undefined, undefined],
  );
});

test("three purge intervals fit between a health check and an agent check, so no idle connection survives", () => {
  for (const raw of [dualStack(), dualStack(withService({ httpReuse: "always" }))]) {
    const backend = /^backend web\n(.+\n)+/m.exec(renderHaproxy(planHaproxyOf(raw)))![0];
    const read = (pattern: RegExp) => Number(pattern.exec(backend)![1]);
    const gapMs = (Math.min(read(/ inter (\d+)s/), read(/agent-inter (\d+)s/)) * 1000) / 2;
    assert.ok(3 * read(/pool-purge-delay (\d+)ms/) < gapMs);
  }
});

test("a server's own weight takes precedence over its datacenter's", () => {
  const raw = dualStack(withService({ weights: { dc1: 2, dc2: 2, "app-dc2-1": 5 }, backupServers: ["dc3"] }));
  const servers = planHaproxyOf(raw).backends[0]!.servers.map(
    ({ name, weight = 1, backup }) => `${name} ${weight} ${backup}`,
  );
  assert.deepEqual(servers.sort(), ["dev-app-dc1-1 2 false", "dev-app-dc2-1 5 false", "dev-app-dc3-1 1 true"]);
});

test("an unknown server, and an option that a host's HAProxy lacks, are refused", () => {
  assert.deepEqual(listProblemPaths(dualStack(withService({ backupServers: ["dc4"] }))), [
    "services.web.backupServers",
  ]);
  const keys = withService({ balance: "source", basicAuth: { ann: "secret" } });
  assert.deepEqual(listProblemPaths(stackOnExistingHosts("ubuntu-18.04", keys)), ["services.web.basicAuth"]);
});

test("access rules precede authentication, and the plan contains no password", () => {
  const keys = { deny: ["192.0.2.0/24"], basicAuth: { ann: "hunter2" }, rateLimit: { requests: 5 } };
  const haproxy = planHaproxyOf(dualStack({ ...withService(keys), appServers: { app: { runtime: "rails" } } }));
  const [section] = /^backend web\n( .*\n)*/m.exec(renderHaproxy(haproxy))!;
  assert.match(section, /deny if \{ src 192\.0\.2\.0\/24 [^]* table web\n[^]* auth .*services\.web\.basicAuth/);
  assert.doesNotMatch(JSON.stringify(haproxy), /hunter2/);
});
