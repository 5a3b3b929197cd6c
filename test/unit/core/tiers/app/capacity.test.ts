import assert from "node:assert/strict";
import { test } from "node:test";
import { validateAndPlan } from "../../../../../core/plan/load.ts";
import { createPlan } from "../../../../../core/plan/plan.ts";
import { appHost, dualStack, stackOnExistingHosts, specOf } from "../../../../support/specs.ts";

test("automatically sized servers divide the database connections that fixed workers leave", () => {
  const appServers = { app: { perDatacenter: 2 }, fixed: { processes: 5, threads: 10 } };
  const plan = createPlan(specOf(dualStack({ appServers, services: { web: { http: 80, servers: "app" } } })));
  const shares = Object.fromEntries(plan.appServers.map(({ group, databaseShare }) => [group, databaseShare]));
  // (450 - 3 * 50) / 6 leaves room for three sets of 13 workers.
  assert.deepEqual(shares, { app: 39, fixed: undefined });
});

test("a PHP worker counts twice if its sessions are in the database", () => {
  const planShare = (keys: object) =>
    createPlan(specOf(dualStack({ appServers: { app: { runtime: "php", ...keys } } }))).appServers[0]!.databaseShare;
  assert.deepEqual([planShare({}), planShare({ phpSettings: { "session.save_handler": "files" } })], [65, 143]);
});

test("a group's queue gets the longest timeouts of its services, and the load balancer waits for both", () => {
  const services = { web: { http: 80, timeouts: { queue: 120 } }, slow: { http: 81, timeouts: { server: 300 } } };
  const { plan, problems } = validateAndPlan(dualStack({ services }), "dev", new Date("2026-12-22T00:00:00Z"));
  assert.deepEqual(problems, []);
  assert.deepEqual(plan!.appServers[0]!.proxy, { queue: 120, server: 300 });
  assert.equal(plan!.loadBalancers[0]!.haproxy.backends.find(({ name }) => name === "web")!.serverTimeout, 180);
});

test("a `command` keeps the group's port if it serves a TCP service or is told to listen there", () => {
  const hasProxy = (keys: object, web: object): boolean => {
    const appServers = { app: { release: "shop", command: "./server", ...keys } };
    return "proxy" in createPlan(specOf(dualStack({ appServers, services: { web } }))).appServers[0]!;
  };
  assert.ok(hasProxy({}, { http: 80 }));
  assert.ok(!hasProxy({}, { tcp: 143 }));
  assert.ok(!hasProxy({ environment: { PORT: "8080" } }, { http: 80 }));
});

test("connection errors do not take a group's only server out of rotation", () => {
  const limits = [{ web1: appHost(221) }, { web1: appHost(221), web2: appHost(222) }].map((hosts) => {
    const { loadBalancers } = createPlan(specOf(stackOnExistingHosts("debian-12", { appServers: { app: { hosts } } })));
    return loadBalancers[0]!.haproxy.backends[0]!.errorLimit;
  });
  assert.deepEqual(limits, [undefined, 2]);
});

test("a warning is shown if the applications may open more connections than the database accepts", () => {
  const warnings = (app: object, database = {}): string[] =>
    validateAndPlan(dualStack({ appServers: { app }, database }), "dev", new Date("2026-12-22T00:00:00Z")).warnings.map(
      ({ path, cause }) => `${path}: ${cause}`,
    );
  assert.deepEqual(warnings({ perDatacenter: 6 }), []);
  assert.deepEqual(warnings({ perDatacenter: 7 }, { settings: { max_connections: 504 } }), []);
  assert.match(warnings({ perDatacenter: 3 }, { engine: "postgresql" }).join(), / 216 .* 197$/);
  const [warning, ...others] = warnings({ perDatacenter: 7 });
  assert.match(
    warning!,
    /^appServers\.app: the application servers together run 504 concurrent requests .* but MariaDB is only guaranteed to accept 500$/,
  );
  assert.deepEqual(others, []);
});
