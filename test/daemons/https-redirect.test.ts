import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { validate } from "../../core/config/validate.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { renderCredentialFiles } from "../../core/tiers/balancer/render/backendOptions.ts";
import { CERTIFICATE, specOf, stackOnExistingHosts } from "../support/specs.ts";
import { LEAF } from "../unit/core/plan/certificates.fixture.ts";
import { echoBackends, HaproxySandbox, VIP } from "./harness/haproxySandbox.ts";
import { prepareReleaseRoots, TESTABLE_RELEASES } from "./harness/roots.ts";

const PROXY = "192.0.2.200";
const FORWARDED_HTTPS = "-H 'X-Forwarded-Proto: https'";

const serviceAt = (path: string, keys: object = {}) => ({
  http: 80,
  https: 443,
  certificate: "www",
  paths: [path],
  ...keys,
});
const SERVICES = {
  web: { http: 80, https: 443, certificate: "www" },
  open: serviceAt("/open", { redirect: false }),
  selfsigned: serviceAt("/self-signed", { certificate: "own" }),
  private: serviceAt("/private", { redirect: false, basicAuth: { ann: "secret" }, trustedProxies: [PROXY] }),
  stats: serviceAt("/ops", { redirect: false, stats: { path: "/ops/stats", users: { ann: "secret" } } }),
};

for (const release of TESTABLE_RELEASES)
  describe(`${release}: the redirect to HTTPS`, () => {
    let sandbox: HaproxySandbox;
    before(async () => {
      const raw = stackOnExistingHosts(release, { services: SERVICES });
      const { www } = raw["certificates"] as { www: object };
      raw["certificates"] = { www, own: www };
      const spec = specOf(raw);
      // Set after validation, because the key of this CA-issued certificate was thrown away.
      spec.certificates = [
        { name: "own", certificate: CERTIFICATE },
        { name: "www", certificate: LEAF },
      ];
      const plan = createPlan(spec);
      sandbox = await HaproxySandbox.open(plan, (await prepareReleaseRoots())[release], (tree, enter) => {
        for (const { path, text } of renderCredentialFiles(validate(raw, "dev").secrets!)) tree.write(path, text);
        return echoBackends(plan)(tree, enter);
      });
      sandbox.run(`ip address add ${PROXY} dev lo`);
    });
    after(() => sandbox.close());

    const request = (path: string, options = "", host = "www.example.com") =>
      sandbox.curl(`http://${VIP}${path}`, `-H 'Host: ${host}' ${options}`);
    const status = (...args: Parameters<typeof request>) => Number(request(...args).split(" ")[1]);

    test("is the default for the names of a certificate from a CA, and keeps the method", () => {
      assert.match(request("/a?b"), /^HTTP\S+ 301 [^]*^location: https:\/\/www\.example\.com\/a\?b$/m);
      const followed = request("/a", `-L --connect-to ::${VIP}: -d form`, "WWW.example.com:80");
      assert.match(followed, /^HTTP\S+ 308 [^]*"POST \/a HTTP/);
    });

    test("does not send a client to a certificate that it would reject", () => {
      assert.deepEqual([status("/self-signed"), status("/", "", "example.org"), status("/", "", VIP)], [200, 200, 200]);
    });

    test("is skipped with `redirect: false`, and behind an undeclared CDN", () => {
      assert.deepEqual([status("/open"), status("/", FORWARDED_HTTPS)], [200, 200]);
    });

    test("always precedes a request for a password", () => {
      assert.deepEqual([status("/private", "", VIP), status("/ops/stats"), status("/ops")], [301, 301, 200]);
    });

    test("is replaced by an error if a password would pass through an untrusted proxy", () => {
      for (const path of ["/private", "/index.php/private", "/ops/stats"])
        assert.match(request(path, FORWARDED_HTTPS), /^HTTP\S+ 403 [^]*trustedProxies/, path);
      assert.equal(status("/private", `${FORWARDED_HTTPS} --interface ${PROXY}`), 401);
    });
  });
