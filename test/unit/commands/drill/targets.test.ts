import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { listDrillTargets } from "../../../../commands/drill/targets.ts";
import { until } from "../../../../clients/process/poll.ts";
import { Traffic } from "../../../../commands/drill/traffic/traffic.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { dualStack, specOf } from "../../../support/specs.ts";

test("a drill accepts the same statuses as the service's health check", async (t) => {
  const server = createServer(({ url }, response) => response.writeHead(Number(url!.split("/")[1])).end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const cases: [healthCheck: object, status: number, isAccepted: boolean][] = [
    [{}, 301, true],
    [{}, 404, true],
    [{}, 503, false],
    [{ path: "/healthz" }, 404, false],
    [{ status: 401 }, 401, true],
    [{ status: 401 }, 200, false],
  ];
  const targets = cases.map(([healthCheck, status], index) => ({
    ...listDrillTargets(createPlan(specOf(dualStack({ services: { web: { http: 80, healthCheck } } }))), tmpdir())[0]!,
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/${status}/${index}`,
  }));
  const traffic = Traffic.start(targets, { perSecond: 5, timeout: 10_000 });
  t.after(() => traffic.stop());
  const results = await until(
    "a response from every target",
    () => Promise.resolve(targets.map(({ url }) => traffic.attempts.find((attempt) => attempt.url === url)?.ok)),
    (all) => !all.includes(undefined),
  );
  assert.deepEqual(
    results,
    cases.map(([, , isAccepted]) => isAccepted),
  );
});

test("a drill sends the health check's host name, unless that name selects another service", () => {
  const web = { http: 80, healthCheck: { host: "shop.example.com" } };
  const findHost = (services: object) =>
    listDrillTargets(createPlan(specOf(dualStack({ services }))), tmpdir())[0]!.host;
  assert.equal(findHost({ web }), "shop.example.com");
  assert.equal(findHost({ web, shop: { http: 80, hosts: ["shop.example.com"] } }), undefined);
});

test("a drill accepts the default redirect, and the refusal of another service's access rule", () => {
  const healthCheck = { path: "/admin/health", status: 200 };
  const findPattern = (changes: object) =>
    new RegExp(listDrillTargets(createPlan(specOf(dualStack({ ...changes }))), tmpdir())[0]!.statusPattern!);
  const certificates = { www: { acme: { domains: ["www.example.com"], email: "ops@example.com" } } };
  const web = { http: 80, https: 443, certificate: "www", healthCheck };
  assert.match("301", findPattern({ certificates, services: { web } }));
  const admin = { http: 81, paths: ["/admin"], allow: ["192.0.2.0/24"] };
  assert.match("403", findPattern({ services: { web: { http: 80, healthCheck }, admin } }));
});
