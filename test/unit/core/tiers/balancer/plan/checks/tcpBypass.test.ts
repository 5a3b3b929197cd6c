import assert from "node:assert/strict";
import { test } from "node:test";
import { checkPlan } from "../../../../../../../core/plan/checkPlan.ts";
import { createPlan } from "../../../../../../../core/plan/plan.ts";
import { NOW, type RawStack, specOf, stackOnExistingHosts } from "../../../../../../support/specs.ts";

const OFFICE = ["192.0.2.0/24"];
const ADMIN = { paths: ["/admin"], allow: OFFICE };
const TLS_ADMIN = { ...ADMIN, serverTls: { host: "app.example.com" } };
const SNI = { sni: ["www.example.com"] };

const CASES: [title: string, http: RawStack, tcp: RawStack, isRefused: boolean][] = [
  ["a protected path", ADMIN, {}, true],
  ["a protected host name", { hosts: ["admin.example.com"], basicAuth: { ann: "secret" } }, {}, true],
  ["a path with `deny`", { paths: ["/admin"], deny: OFFICE }, {}, true],
  ["the same server in another group", ADMIN, { servers: "same" }, true],
  ["TLS passthrough to servers that speak TLS", TLS_ADMIN, SNI, true],
  ["TLS passthrough to servers that speak plain HTTP", ADMIN, SNI, false],
  ["another port of the server", ADMIN, { servers: "mail" }, false],
  ["its own `allow`", ADMIN, { allow: OFFICE }, false],
  ["the same `deny`", { paths: ["/admin"], deny: OFFICE }, { deny: OFFICE }, false],
];

for (const [title, http, tcp, isRefused] of CASES)
  test(`a TCP service is ${isRefused ? "refused" : "accepted"} with ${title}`, () => {
    const addresses = ["198.51.100.31"];
    const spec = specOf(
      stackOnExistingHosts("debian-12", {
        services: { admin: { http: 80, servers: "app", ...http }, raw: { tcp: 8000, servers: "app", ...tcp } },
        appServers: { app: { addresses }, same: { addresses }, mail: { addresses, port: 25 } },
      }),
    );
    const paths = checkPlan(spec, createPlan(spec), NOW).map(({ path }) => path);
    assert.deepEqual(paths, isRefused ? ["services.raw"] : []);
  });
