import assert from "node:assert/strict";
import { test } from "node:test";
import { validate } from "../../../../../core/config/validate.ts";
import { renderProxyFiles } from "../../../../../core/tiers/app/proxy/proxyFiles.ts";
import { createPlan } from "../../../../../core/plan/plan.ts";
import { dualStack, type RawStack, specOf } from "../../../../support/specs.ts";

const stackWith = (keys: RawStack): RawStack =>
  dualStack({ storage: { size: 1 }, appServers: { app: { release: "./shop", ...keys } } });

const SMTP = { host: "smtp.example.com", from: "shop@example.com" };

const INVALID: [keys: RawStack, key: string, cause: RegExp][] = [
  [{ packages: ["haproxy-"] }, "packages", /Debian package/],
  [{ packages: ["php-gd php-intl"] }, "packages", /Debian package/],
  [{ wsgi: "mysite/wsgi.py" }, "wsgi", /module name/],
  [{ asgi: "main.py:app" }, "asgi", /module name/],
  [{ wsgi: "a", command: "b" }, "command", /one entry point/],
  [{ runtime: "php", static: { "/": "public" } }, "static", /not supported with runtime php/],
  [{ release: "shop.jar" }, "release", /cannot run/],
  [{ runtime: "java", jar: "../shop.jar" }, "jar", /inside the release/],
  [{ dependencies: "Gemfile" }, "dependencies", /not a dependency file/],
  [{ packageIndex: "https://pypi.example.com" }, "packageIndex", /only to `dependencies`/],
  [
    { dependencies: "r.txt", packageIndex: "https://a:hunter2@example.com" },
    "packageIndex",
    /^(?!.*hunter2).*credentials/,
  ],
  [{ dependencies: "r.txt", nodeMirror: "https://example.com" }, "nodeMirror", /no package.json/],
  [{ runtime: "node", nodeMirror: "https://example.com:99999" }, "nodeMirror", /not a valid URL/],
  [{ assets: ["../build"] }, "assets", /inside the release/],
  [{ assets: ["var/build"], writable: ["var"] }, "assets", /can write to/],
  [{ documentRoot: "public" }, "documentRoot", /not supported with runtime python/],
  [{ runtime: "php", shared: ["uploads", "public/"] }, "shared[1]", /document root/],
  [{ runtime: "php", shared: ["site"], documentRoot: "site/www" }, "shared[0]", /document root/],
  [{ runtime: "php", documentRoot: "/var/www" }, "documentRoot", /inside the release/],
  [{ runtime: "php", smtp: { ...SMTP, host: "smtp.example.com:25" } }, "smtp.host", /without a port/],
  [{ runtime: "php", smtp: { ...SMTP, user: "shop" } }, "smtp.user", /no password/],
  [{ runtime: "php", smtp: { ...SMTP, user: "shop", tls: false } }, "smtp.tls", /unencrypted/],
  [{ disposable: ["../media"] }, "disposable", /inside the release/],
  [{ disposable: ["media/tmp"], shared: ["media"] }, "disposable", /is kept, because/],
  [{ writable: ["/tmp"] }, "writable", /inside the release/],
  [{ writable: ["media/tmp"], shared: ["media"] }, "writable", /already writable/],
  [{ static: { "/a { }": "static" } }, "static", /URL path/],
  [{ static: { "/a": "b; root /" } }, "static", /inside the release/],
  [{ static: { "/a": "a", "/a/": "b" } }, "static", /trailing slash/],
  [{ static: { "/a": "a" }, port: 9202 }, "port", /reserved/],
  [{ command: "node server.js", environment: { PORT: "3000" } }, "environment.PORT", /differs from 8080/],
];

for (const [keys, key, cause] of INVALID) {
  test(`${JSON.stringify(keys)} is refused`, () => {
    const [problem, ...others] = validate(stackWith(keys), "dev").problems;
    assert.deepEqual(others, []);
    assert.ok(problem!.path.startsWith(`appServers.app.${key}`), problem!.path);
    assert.match(problem!.cause, cause);
  });
}

test("the entry point decides whether HAProxy reuses connections, and whether it limits WebSockets", () => {
  const describeBackends = (keys: RawStack) => {
    const { loadBalancers, appServers } = createPlan(specOf(stackWith(keys)));
    return {
      reuses: loadBalancers[0]!.haproxy.backends.some(({ reuse }) => reuse === "always"),
      limitsWebSockets: !/unqueued if .*websocket/.test(renderProxyFiles(appServers[0]!)[0]!.text),
    };
  };
  assert.deepEqual(describeBackends({ wsgi: "mysite.wsgi" }), { reuses: true, limitsWebSockets: true });
  assert.deepEqual(describeBackends({ asgi: "main:app" }), { reuses: true, limitsWebSockets: false });
  for (const keys of [{ command: "./server" }, { runtime: "java", release: "shop.jar" }])
    assert.deepEqual(describeBackends(keys), { reuses: false, limitsWebSockets: false });
});

test("the page check covers the hosts and paths of the services that have no health endpoint", () => {
  const services = {
    shop: { http: 80, hosts: ["*.example.com", "example.com", "www.example.com"], paths: ["/shop"] },
    api: { http: 81, healthCheck: "/up" },
  };
  const [server] = createPlan(specOf(dualStack({ services }))).appServers;
  assert.deepEqual(server!.pages, ["http://example.com/shop", "http://www.example.com/shop"]);
});
