import assert from "node:assert/strict";
import { test } from "node:test";
import { NOTHING_DEPLOYED } from "../../../../../../core/config/slots.ts";
import type { Spec } from "../../../../../../core/config/spec.ts";
import { listPlanWarnings } from "../../../../../../core/plan/checkPlan.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import {
  compareBySpecificity,
  buildMatchingRequest,
  matchesRequest,
  type RequestMatch,
  listRequestMatches,
} from "../../../../../../core/tiers/balancer/plan/routing.ts";
import { fc } from "../../../../../support/randomCases.ts";
import { NOW, dualStack, specOf } from "../../../../../support/specs.ts";

const match: fc.Arbitrary<RequestMatch> = fc.record(
  {
    names: fc.subarray(["a.org", "b.a.org", "c.b.a.org"], { minLength: 1 }),
    path: fc.constantFrom("/x", "/x/y", "/xy"),
  },
  { requiredKeys: [] },
);
const below: fc.Arbitrary<RequestMatch> = fc
  .tuple(match, fc.constantFrom(".a.org", ".b.a.org"))
  .map(([{ path }, suffix]) => ({ domainSuffix: suffix, ...(path !== undefined && { path }) }));

test("the most specific match comes first, across all services", async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(match, below), { minLength: 2, maxLength: 8 }), (all) => {
      const sorted = all.toSorted(compareBySpecificity);
      for (const [index, one] of sorted.entries())
        for (const later of sorted.slice(index + 1)) assert.ok(compareBySpecificity(one, later) <= 0);
      for (const one of all) {
        const { host, path } = buildMatchingRequest(one);
        assert.ok(matchesRequest(one, host, path), JSON.stringify(one));
      }
    }),
  );
  assert.deepEqual(
    listRequestMatches({ hosts: ["*.a.org", "a.org", "b.org"], paths: ["/x", "/y"] })
      .toSorted(compareBySpecificity)
      .map(({ names, domainSuffix: suffix, path }) => `${names?.join() ?? suffix!}${path!}`),
    ["a.org,b.org/x", "a.org,b.org/y", ".a.org/x", ".a.org/y"],
  );
});

const specWithSharedPort = (hosts = ["shop.example.com"]): Spec =>
  specOf(
    dualStack({
      services: {
        shop: { https: 443, certificate: "www", hosts },
        web: { https: 443, certificate: "www" },
      },
    }),
  );

test("a certificate that does not cover a service's hosts causes a warning", () => {
  const causes = (hosts: string[]): string[] => {
    const spec = specWithSharedPort(hosts);
    return listPlanWarnings(spec, createPlan(spec), NOW, NOTHING_DEPLOYED)
      .filter(({ path }) => path === "services.shop.hosts")
      .map(({ cause }) => cause);
  };
  assert.deepEqual(causes(["www.example.com"]), []);
  assert.deepEqual(causes(["*.example.com", "www.example.com"]), [
    "the certificate `www` is not valid for *.example.com, so browsers reject it",
  ]);
});
