import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { type Plan, createPlan } from "../../core/plan/plan";
import { findRoutingRule } from "../../core/plan/haproxy";
import { type Raw, routed, specOf } from "../support/specs";
import { Passage, VIP, VIP6 } from "./releases/passage";
import { type Reader, READERS, readerRoots } from "./releases/roots";

const ADDRESSES: Record<string, string> = { shop: "198.51.100.31", api: "198.51.100.32", www: "198.51.100.33" };

/** HTTPS requests, each with the service that must receive it. */
const ASKED: [host: string, path: string, service: string][] = [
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
function told(release: string, change: (services: Record<string, Raw>) => void = () => undefined): Plan {
  const raw = routed(release);
  const services = raw["services"] as Record<string, Raw>;
  for (const [name, service] of Object.entries(services)) service["servers"] = name;
  change(services);
  const groups = Object.keys(services).map((name) => [name, { addresses: [ADDRESSES[name]!] }]);
  return createPlan(specOf({ ...raw, appServers: Object.fromEntries(groups) as Raw }));
}

let roots: Record<Reader, string>;
before(async () => {
  roots = await readerRoots();
});

for (const release of READERS) {
  describe(`${release}: services that share address and port`, () => {
    const planned = told(release);
    let passage: Passage;
    before(async () => {
      passage = await Passage.open(planned, roots[release]);
    });
    after(() => passage.close());

    const served = (answer: string): string | undefined => {
      const address = /^x-served-by: (.*)$/im.exec(answer)?.[1];
      return Object.keys(ADDRESSES).find((name) => ADDRESSES[name] === address);
    };

    for (const [host, path, service] of ASKED)
      test(`${host}${path} is routed to ${service}`, () => {
        for (const options of ["--http1.1", "--http2"])
          assert.equal(served(passage.curl(`https://${VIP}${path}`, `${options} -H 'Host: ${host}'`)), service);
        const frontend = planned.loadBalancers[0]!.haproxy.frontends.find(({ name }) => name === "https-in")!;
        const [name] = /^(\[.*\]|[^:]*)/.exec(host)!;
        const rule = findRoutingRule(frontend, frontend.binds[0]!, name, path.replace(/\?.*/, ""));
        assert.equal(rule?.service, service);
      });

    test("only the service with `redirect` redirects to HTTPS", () => {
      const ask = (host: string, path: string): string => passage.curl(`http://${VIP}${path}`, `-H 'Host: ${host}'`);
      assert.match(ask("shop.example.com", "/a"), /^HTTP\/1\.1 301 [^]*^location: https:\/\/shop\.example\.com\/a$/im);
      assert.equal(served(ask("shop.example.com", "/api")), "api");
      assert.equal(served(ask("www.example.com", "/")), "www");
    });

    test("SNI selects the service's certificate, and unknown names get the default service's", () => {
      const shown = (name: string): string =>
        passage.inside(`openssl s_client -servername ${name} -connect ${VIP}:443 </dev/null 2>/dev/null || :`);
      assert.match(shown("shop.example.com"), /subject=CN ?= ?shop\.example\.com/);
      assert.match(shown("other.example.com"), /subject=CN ?= ?www\.example\.com/);
    });
  });

  test(`${release}: without a default service, unmatched requests get a 404 from the load balancer`, async () => {
    const planned = told(release, (services) => delete services["www"]);
    const passage = await Passage.open(planned, roots[release]);
    try {
      assert.match(passage.curl(`https://${VIP}/`, "-H 'Host: www.example.com'"), /^HTTP\/\S+ 404/);
      assert.match(passage.curl(`https://${VIP}/api`, "-H 'Host: api.example.com'"), /^HTTP\/\S+ 200/);
    } finally {
      await passage.close();
    }
  });
}
