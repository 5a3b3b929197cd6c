import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { type Plan, createPlan } from "../../core/plan/plan.ts";
import { findRoutingRule } from "../../core/tiers/balancer/plan/haproxy.ts";
import { type RawStack, stackWithRouting, specOf } from "../support/specs.ts";
import { HaproxySandbox, VIP, VIP6 } from "./harness/haproxySandbox.ts";
import { type TestableRelease, TESTABLE_RELEASES, prepareReleaseRoots } from "./harness/roots.ts";

const ADDRESSES: Record<string, string> = { shop: "198.51.100.31", api: "198.51.100.32", www: "198.51.100.33" };

/** HTTPS requests, each with the service that must receive it. */
const ROUTING_CASES: [host: string, path: string, service: string][] = [
  ["shop.example.com", "/", "shop"],
  ["SHOP.example.com:443", "/cart?next=/api/", "shop"],
  ["nl.shop.example.com", "/", "shop"],
  ["shop.example.com", "/api", "api"],
  ["shop.example.com", "/api/", "api"],
  ["shop.example.com", "/api?page=2", "api"],
  ["shop.example.com", "/api/orders//1/", "api"],
  ["shop.example.com", "/apis", "shop"],
  ["shop.example.com", "/v1/api", "shop"],
  ["api.example.com", "/v2/x", "api"],
  ["api.example.com", "/", "www"],
  ["nl.shop.example.com", "/api", "shop"],
  ["myshop.example.com", "/", "www"],
  ["example.com", "/api", "www"],
  [VIP6, "/", "www"],
  ["shop.example.com.", "/", "shop"],
  ["shop.example.com.:443", "/api", "api"],
  ["nl.shop.example.com.", "/", "shop"],
  ["NL.shop.example.com.:443", "/", "shop"],
  ["shop.example.comx", "/", "www"],
];

/** Creates a plan in which each service has its own server. */
function planRoutedServices(
  release: string,
  change: (services: Record<string, RawStack>) => void = () => undefined,
  haproxy: RawStack = {},
): Plan {
  const raw = stackWithRouting(release);
  const services = raw["services"] as Record<string, RawStack>;
  for (const [name, service] of Object.entries(services)) service["servers"] = name;
  change(services);
  const groups = Object.keys(services).map((name) => [name, { addresses: [ADDRESSES[name]!] }]);
  return createPlan(specOf({ ...raw, haproxy, appServers: Object.fromEntries(groups) as RawStack }));
}

let roots: Record<TestableRelease, string>;
before(async () => {
  roots = await prepareReleaseRoots();
});

for (const release of TESTABLE_RELEASES) {
  describe(`${release}: services that share address and port`, () => {
    const planned = planRoutedServices(release);
    let sandbox: HaproxySandbox;
    before(async () => {
      sandbox = await HaproxySandbox.open(planned, roots[release]);
    });
    after(() => sandbox.close());

    const findRespondingService = (answer: string): string | undefined => {
      const address = /^x-served-by: (.*)$/im.exec(answer)?.[1];
      return Object.keys(ADDRESSES).find((name) => ADDRESSES[name] === address);
    };

    for (const [host, path, service] of ROUTING_CASES)
      test(`${host}${path} is routed to ${service}`, () => {
        for (const options of ["--http1.1", "--http2"])
          assert.equal(
            findRespondingService(sandbox.curl(`https://${VIP}${path}`, `${options} -H 'Host: ${host}'`)),
            service,
          );
        const frontend = planned.loadBalancers[0]!.haproxy.frontends.find(({ name }) => name === "https-in")!;
        const [name] = /^(\[.*\]|[^:]*)/.exec(host)!;
        const rule = findRoutingRule(frontend, frontend.binds[0]!, name, path.replace(/\?.*/, ""));
        assert.equal(rule?.service, service);
      });

    test("other spellings of a path reach the same service", () => {
      const ask = (path: string) => sandbox.curl(`https://${VIP}${path}`, "--path-as-is -H 'Host: shop.example.com'");
      for (const path of ["/%61pi", "/ap%69/x", "//api", "/api%2Fx", "/api;v=1/x", "/api/a%20b+c/100%25?q=%/../"]) {
        assert.equal(findRespondingService(ask(path)), "api", path);
        assert.ok(ask(path).includes(`${path} HTTP`), `${path} is forwarded unchanged`);
      }
      for (const path of ["/./api", "/x/y/../../api", "/x/%2E%2e/api", "/../api"])
        assert.match(ask(path), release === "debian-11" ? /^HTTP\S+ 200/ : /100\.32$[^]*"GET \/api HTTP/m, path);
      assert.equal(findRespondingService(ask("/api/./100%")), "api");
      assert.equal(findRespondingService(ask("/x%2F..%2Fy")), "shop");
    });

    test("only the service with `redirect` redirects to HTTPS", () => {
      const ask = (host: string, path: string): string => sandbox.curl(`http://${VIP}${path}`, `-H 'Host: ${host}'`);
      assert.match(ask("shop.example.com", "/a"), /^HTTP\/1\.1 301 [^]*^location: https:\/\/shop\.example\.com\/a$/im);
      assert.equal(findRespondingService(ask("shop.example.com", "/api")), "api");
      assert.equal(findRespondingService(ask("www.example.com", "/")), "www");
    });

    test("SNI selects the service's certificate, and unknown names get the default service's", () => {
      const shown = (name: string): string =>
        sandbox.run(`openssl s_client -servername ${name} -connect ${VIP}:443 </dev/null 2>/dev/null || :`);
      assert.match(shown("shop.example.com"), /subject=CN ?= ?shop\.example\.com/);
      assert.match(shown("other.example.com"), /subject=CN ?= ?www\.example\.com/);
    });
  });

  test(`${release}: without a default service, unmatched requests get a 404 from the load balancer`, async () => {
    const planned = planRoutedServices(release, (services) => delete services["www"]);
    const sandbox = await HaproxySandbox.open(planned, roots[release]);
    try {
      assert.match(sandbox.curl(`https://${VIP}/`, "-H 'Host: www.example.com'"), /^HTTP\/\S+ 404/);
      assert.match(sandbox.curl(`https://${VIP}/api`, "-H 'Host: api.example.com'"), /^HTTP\/\S+ 200/);
    } finally {
      await sandbox.close();
    }
  });
}

test("with normalizePaths: false, a path is matched and forwarded as it is written", async () => {
  const planned = planRoutedServices("debian-12", undefined, { normalizePaths: false });
  const sandbox = await HaproxySandbox.open(planned, roots["debian-12"]);
  try {
    const response = sandbox.curl(`https://${VIP}/./%61pi/%zz`, "--path-as-is -H 'Host: shop.example.com'");
    assert.match(response, /^x-served-by: 198\.51\.100\.31$[^]*\/\.\/%61pi\/%zz HTTP/m);
  } finally {
    await sandbox.close();
  }
});
