import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { validate } from "../../core/config/validate.ts";
import { findRoutingRule } from "../../core/tiers/balancer/plan/haproxy.ts";
import { createPlan, type Plan } from "../../core/plan/plan.ts";
import { renderCredentialFiles } from "../../core/tiers/balancer/render/backendOptions.ts";
import { fc, scaledRunCount } from "../support/randomCases.ts";
import { type RawStack, specOf, stackOnExistingHosts } from "../support/specs.ts";
import { echoBackends, HaproxySandbox, VIP, VIP6 } from "./harness/haproxySandbox.ts";
import { prepareReleaseRoots, TESTABLE_RELEASES, type TestableRelease } from "./harness/roots.ts";

const [OFFICE, TENANT, OUTSIDER] = ["192.0.2.10", "192.0.2.11", "192.0.2.99"];
const VIPS = { www: VIP, other: "203.0.113.101" };
const TLS = { https: 443, certificate: "www" };

function buildStack(release: TestableRelease, services: Record<string, RawStack>): RawStack {
  return stackOnExistingHosts(release, {
    vips: { www: { ipv4: VIPS.www, ipv6: VIP6.slice(1, -1), primary: true }, other: { ipv4: VIPS.other } },
    services: Object.fromEntries(Object.entries(services).map(([name, keys]) => [name, { servers: "app", ...keys }])),
    appServers: { app: { addresses: ["198.51.100.31"] }, blog: { addresses: ["198.51.100.32"] } },
  });
}

async function openSandbox(release: TestableRelease, raw: RawStack, plan: Plan): Promise<HaproxySandbox> {
  const sandbox = await HaproxySandbox.open(plan, (await prepareReleaseRoots())[release], (tree, enter) => {
    for (const { path, text } of renderCredentialFiles(validate(raw, "dev").secrets!)) tree.write(path, text);
    return echoBackends(plan)(tree, enter);
  });
  for (const address of [VIPS.other, OFFICE, TENANT, OUTSIDER]) sandbox.run(`ip address add ${address} dev lo`);
  return sandbox;
}

function requestStatuses(sandbox: HaproxySandbox, client: string, vip: string, urls: string[]): number[] {
  const options = `-ks -m 5 -w '%{http_code} ' --connect-to ::${vip}: --interface ${client}`;
  const output = sandbox.run(`curl ${options} ${urls.map((url) => `-o /dev/null '${url}'`).join(" ")} || :`);
  return output.trim().split(" ").map(Number);
}

for (const release of TESTABLE_RELEASES)
  describe(`${release}: access rules on the other ways to a group`, () => {
    const raw = buildStack(release, {
      web: { http: 80, ...TLS },
      blog: { http: 80, hosts: ["blog.example.com"], servers: "blog" },
      admin: { ...TLS, vips: "www", hosts: ["www.example.com"], paths: ["/admin"], allow: [OFFICE] },
      hook: { ...TLS, hosts: ["www.example.com"], paths: ["/admin/hook"] },
      leak: { ...TLS, hosts: ["leak.example.com"], paths: ["/admin/users"] },
      tenant: { ...TLS, hosts: ["tenant.example.com"], paths: ["/admin"], allow: [TENANT] },
      staff: { ...TLS, paths: ["/staff"], basicAuth: { ann: "secret" } },
      staging: { ...TLS, hosts: ["*.staging.example.com"], allow: [OFFICE] },
      demo: { http: 80, hosts: ["demo.staging.example.com"] },
    });
    let sandbox: HaproxySandbox;
    before(async () => {
      sandbox = await openSandbox(release, raw, createPlan(specOf(raw)));
    });
    after(() => sandbox.close());

    for (const [title, client, url, expected] of [
      ["an HTTPS-only path is protected on port 80", OUTSIDER, "http://www.example.com/admin", 403],
      ["so are its aliases", OUTSIDER, "http://example.org/index.php/admin", 403],
      ["another group's path is not", OUTSIDER, "http://blog.example.com/admin", 200],
      ["a longer path of the same site stays public", OUTSIDER, "https://www.example.com/admin/hook", 200],
      ["a longer path of another site does not", OUTSIDER, "https://leak.example.com/admin/users", 403],
      ["a tenant's own rules replace the others", TENANT, "https://tenant.example.com/admin", 200],
      ["also for its aliases", TENANT, "https://tenant.example.com/index.php/admin", 200],
      ["but not on another site", TENANT, "https://www.example.com/index.php/admin", 403],
      ["a password is not requested on port 80", OUTSIDER, "http://www.example.com/staff", 301],
      ["an HTTPS-only host name is protected on port 80", OUTSIDER, "http://a.staging.example.com/", 403],
      ["except from its clients", OFFICE, "http://a.staging.example.com/", 200],
      ["or if another service lists it", OUTSIDER, "http://demo.staging.example.com/", 200],
    ] as const)
      test(title, () => assert.deepEqual(requestStatuses(sandbox, client, VIP, [url]), [expected]));
  });

test("no layout of services leaves a protected path open, or closes anything else", async () => {
  const site = fc.record({
    ports: fc.constantFrom<RawStack>({ http: 80 }, { http: 8080 }, TLS, { http: 80, ...TLS }),
    vips: fc.subarray(["www", "other"], { minLength: 1 }),
    hosts: fc.subarray(["a.example.com", "b.example.com", "*.example.com"], { maxLength: 2 }),
  });
  const open = fc.record({
    site,
    paths: fc.subarray(["/shop", "/shop/admin"], { maxLength: 1 }),
    servers: fc.constantFrom("app", "app", "blog"),
  });
  const describeSite = ({ ports, ...keys }: { ports: RawStack }) => ({ ...ports, ...keys });
  const stacks = fc
    .tuple(site, fc.array(open, { minLength: 2, maxLength: 4 }))
    .map(([admin, others]) =>
      buildStack("debian-13", {
        base: { http: 80, hosts: ["example.org"] },
        office: { ...describeSite(admin), paths: ["/shop/admin"], allow: [OFFICE] },
        ...Object.fromEntries(
          others.map(({ site: own, ...keys }, index) => [`open${index}`, { ...describeSite(own), ...keys }]),
        ),
      }),
    )
    .filter((raw) => validate(raw, "dev").spec !== undefined);
  const hosts = ["a.example.com", "b.example.com", "c.example.com", "example.org"];
  const paths = ["/", "/shop", "/shop/admin", "/shop/admin/users"];
  const assertProtected = async (raw: RawStack): Promise<void> => {
    const spec = specOf(raw);
    const plan = createPlan(spec);
    const sandbox = await openSandbox("debian-13", raw, plan);
    try {
      for (const frontend of plan.loadBalancers[0]!.haproxy.frontends)
        for (const bind of frontend.binds.filter(({ address }) => !address.includes(":"))) {
          const requests = hosts.flatMap((host) => paths.map((path) => ({ host, path })));
          const urls = requests.map(({ host, path }) => `${frontend.scheme!}://${host}:${bind.port}${path}`);
          const groups = requests.map(({ host, path }) => {
            const rule = findRoutingRule(frontend, bind, host, path);
            return spec.services.find(({ name }) => name === rule?.service)?.servers;
          });
          const served = groups.map((group) => (group ? 200 : 404));
          assert.deepEqual(requestStatuses(sandbox, OFFICE, bind.address, urls), served);
          requestStatuses(sandbox, OUTSIDER, bind.address, urls).forEach((status, index) => {
            const isProtected = groups[index] === "app" && requests[index]!.path.startsWith("/shop/admin");
            assert.equal(status, isProtected ? 403 : served[index], urls[index]);
          });
        }
    } finally {
      await sandbox.close();
    }
  };
  await fc.assert(fc.property(stacks, assertProtected), { numRuns: scaledRunCount(5), endOnFailure: true });
});
