import assert from "node:assert/strict";
import { test } from "node:test";
import { getPlannedVrrpSettings } from "../../../../../../core/tiers/balancer/diff/adverts.ts";
import { warnSlowFailover } from "../../../../../../core/tiers/balancer/plan/checks/slowFailover.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { renderCheckerFiles } from "../../../../../../core/tiers/balancer/render/checker.ts";
import { fc } from "../../../../../support/randomCases.ts";
import { stackOnExistingHosts, specOf } from "../../../../../support/specs.ts";
import { OS_RELEASES } from "../../../../../../core/hosts/hosts.ts";

const KEEPALIVED_1_RELEASES = ["ubuntu-16.04", "ubuntu-18.04"];

for (const release of [...KEEPALIVED_1_RELEASES, "ubuntu-20.04"])
  test(`${release}: adverts stay the same, whichever VIPs have IPv6`, async () => {
    const names = ["www", "api", "mail"];
    const groupWith = (dual: readonly string[]) => {
      const vips = names.map((name, index): [string, object] => [
        name,
        {
          primary: index === 0,
          ipv4: `203.0.113.10${index}`,
          ...(dual.includes(name) && { ipv6: `2001:db8:45:67bb::${index + 1}` }),
        },
      ]);
      return createPlan(specOf(stackOnExistingHosts(release, { vips: Object.fromEntries(vips) }))).loadBalancers[0]!
        .syncGroup;
    };
    const all = getPlannedVrrpSettings(groupWith(names));
    await fc.assert(
      fc.property(fc.subarray(names, { minLength: 1 }), (dual) => {
        const group = groupWith(dual);
        assert.deepEqual(getPlannedVrrpSettings(group), all);
        assert.equal(group.instances[1]!.excludedAddresses.length, dual.length);
      }),
    );
  });

test("releases with a gap in the handover cause a warning", () => {
  const warnings = (release: string) => [...warnSlowFailover(createPlan(specOf(stackOnExistingHosts(release))))];
  assert.deepEqual(
    OS_RELEASES.filter((release) => warnings(release).length > 0),
    KEEPALIVED_1_RELEASES,
  );
  const [warning] = warnings("ubuntu-16.04");
  assert.equal(warning!.path, "machines.loadBalancers.dc3.release");
  assert.match(warning!.cause, /keepalived 1\.2\.19, .* up to 3\.0 s$/);
});

test("a cluster runs the resident checker only if every keepalived can track a file", () => {
  const listChecks = (releases: string[]) => {
    const raw = stackOnExistingHosts();
    const hosts = Object.values((raw["machines"] as { loadBalancers: Record<string, object> }).loadBalancers);
    hosts.forEach((host, index) => Object.assign(host, { release: releases[index] ?? releases[0] }));
    const plan = createPlan(specOf(raw));
    return plan.loadBalancers.map((node) => ({
      scripts: node.syncGroup.scripts.map(({ name }) => name).join(),
      hasChecker: renderCheckerFiles(plan, node).length > 0,
    }));
  };
  for (const checks of listChecks(["debian-13", "debian-11"]))
    assert.deepEqual(checks, { scripts: "maintenance", hasChecker: true });
  for (const checks of listChecks(["debian-13", "ubuntu-20.04"]))
    assert.deepEqual(checks, { scripts: "haproxy,network,maintenance,master", hasChecker: false });
});
