import assert from "node:assert/strict";
import { test } from "node:test";
import { formatProblems } from "../../../core/config/problems.ts";
import { validateAndPlan } from "../../../core/plan/load.ts";
import { assertPlanFollowsSpec } from "../../support/oracle/oracle.ts";
import { fc } from "../../support/randomCases.ts";
import { NOW, dualStack, ipv4Only, WITH_QUORUM_RISK, WITH_WITNESS, type RawStack } from "../../support/specs.ts";

function assertAcceptedAndFollowed(raw: RawStack): void {
  const { spec, plan, problems } = validateAndPlan(raw, "dev", NOW);
  assert.ok(plan, formatProblems(problems, "the stack"));
  assertPlanFollowsSpec(spec, plan);
}

const LETTERS = ["a", "b", "c", "d"];

/** One to four VIPs, the first of which is the primary one. */
function vips(hasIpv6: boolean): fc.Arbitrary<Record<string, object>> {
  return fc
    .tuple(
      fc.integer({ min: 1, max: 4 }),
      fc.array(fc.constantFrom("ipv4", "ipv6", "both"), { minLength: 4, maxLength: 4 }),
    )
    .map(([count, families]) =>
      Object.fromEntries(
        LETTERS.slice(0, count).map((name, index) => {
          const family = !hasIpv6 ? "ipv4" : index === 0 && families[index] === "ipv6" ? "both" : families[index];
          return [
            `vip-${name}`,
            {
              ...(family === "ipv6" ? {} : { ipv4: `203.0.113.${100 + index}` }),
              ...(family === "ipv4" ? {} : { ipv6: `2001:db8:45:67bb::${index + 1}` }),
              primary: index === 0,
            },
          ];
        }),
      ),
    );
}

/** The hosts and paths that distinguish four services when they share ports 80 and 443. */
const DISTINCT_ROUTES = [
  {},
  { hosts: ["b.example.com"] },
  { hosts: ["*.c.example.com", "c.org"], paths: ["/c"] },
  { paths: ["/d"] },
];

/** Generates one to four services. Either each has its own ports, or the HTTP services share ports 80 and 443. */
function services(names: string[], groups: string[]): fc.Arbitrary<Record<string, object>> {
  const service = fc.record({
    kind: fc.constantFrom("http", "https", "both", "redirect", "tcp"),
    vips: fc.option(fc.subarray(names, { minLength: 1 }), { nil: undefined }),
    servers: fc.constantFrom(...groups),
    timeout: fc.constantFrom(undefined, 5, 120, 3600),
  });
  return fc.tuple(fc.array(service, { minLength: 1, maxLength: 4 }), fc.boolean()).map(([all, share]) =>
    Object.fromEntries(
      all.map(({ kind, vips: given, servers, timeout }, index) => [
        `service-${LETTERS[index]!}`,
        {
          ...(kind === "tcp" ? { tcp: 5000 + index } : {}),
          ...(["http", "both", "redirect"].includes(kind) ? { http: share ? 80 : 80 + 1000 * index } : {}),
          ...(["https", "both", "redirect"].includes(kind)
            ? { https: share ? 443 : 443 + 1000 * index, certificate: "www" }
            : {}),
          ...(kind === "redirect" ? { redirect: true } : {}),
          ...(share && kind !== "tcp" ? DISTINCT_ROUTES[index] : {}),
          ...(given ? { vips: given } : {}),
          ...(timeout && kind !== "tcp" ? { timeouts: { server: timeout } } : {}),
          servers,
        },
      ]),
    ),
  );
}

const stack: fc.Arbitrary<RawStack> = fc
  .record({
    hasIpv6: fc.boolean(),
    datacenters: fc.constantFrom({}, WITH_QUORUM_RISK, WITH_WITNESS),
    engine: fc.constantFrom("galera", "postgresql"),
    readPort: fc.constantFrom({}, { readPort: 6000 }),
    stores: fc.constantFrom({}, { stores: { redis: {} } }),
    groups: fc.integer({ min: 1, max: 3 }),
    count: fc.integer({ min: 1, max: 4 }),
    port: fc.constantFrom(8080, 9000, 3306),
    database: fc.constantFrom(3306, 3307, 9200),
    advertInterval: fc.oneof(
      fc.integer({ min: 1, max: 10 }),
      fc.integer({ min: 10, max: 99 }).map((each) => each / 100),
    ),
    ids: fc.uniqueArray(fc.integer({ min: 1, max: 255 }), { minLength: 3, maxLength: 3 }),
    allowedFrom: fc.subarray(["0.0.0.0/0", "::/0", "198.51.100.0/24", "203.0.113.9", "2001:db8:ffff::/48"], {
      minLength: 1,
    }),
    monitoredFrom: fc.subarray(["0.0.0.0/0", "203.0.113.9", "2001:db8:ffff::/48"]),
  })
  .chain((choice) => vips(choice.hasIpv6).map((chosen) => ({ ...choice, chosen })))
  .chain((choice) => {
    const groups = LETTERS.slice(0, choice.groups).map((name) => `app${name}`);
    return services(Object.keys(choice.chosen), groups).map((served) =>
      (choice.hasIpv6 ? dualStack : ipv4Only)({
        vips: choice.chosen,
        services: served,
        appServers: Object.fromEntries(
          groups.map((name) => [name, { perDatacenter: choice.count, port: choice.port }]),
        ),
        database: { engine: choice.engine, port: choice.database, ...choice.readPort },
        vrrp: {
          advertInterval: choice.advertInterval,
          routerIds: { ipv4: choice.ids[0], ipv6: choice.ids[1], internal: choice.ids[2] },
        },
        ssh: { allowedFrom: choice.allowedFrom },
        monitoring: { from: choice.monitoredFrom },
        ...choice.datacenters,
        ...choice.stores,
      }),
    );
  });

test("a valid stack is planned and rendered as it asks", async () => {
  await fc.assert(fc.property(stack, assertAcceptedAndFollowed), { numRuns: 100 });
});

test("a service that redirects to HTTPS may have a longer timeout than the other HTTP services", () => {
  const slow = { http: 80, https: 443, certificate: "www", redirect: true, timeouts: { server: 120 } };
  assertAcceptedAndFollowed(dualStack({ services: { slow, other: { http: 81 } } }));
});
