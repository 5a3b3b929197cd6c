import assert from "node:assert/strict";
import { test } from "node:test";
import { NOTHING_DEPLOYED, type DeployedLayout } from "../../../../../core/config/slots.ts";
import { validateAndPlan } from "../../../../../core/plan/load.ts";
import { renderPingTargets } from "../../../../../core/tiers/balancer/render/balancerFiles.ts";
import { NOW, dualStack, stackOnExistingHosts, type RawStack } from "../../../../support/specs.ts";

function validationMessages(raw: RawStack, deployed: DeployedLayout): [problems: string[], warnings: string[]] {
  const { problems, warnings } = validateAndPlan(raw, "dev", NOW, deployed);
  const [found, warned] = [problems, warnings].map((all) => all.map(({ path, cause }) => `${path}: ${cause}`));
  return [found!, warned!];
}

function withGateway(gateway: string, raw = dualStack()): RawStack {
  const { external } = raw as { external: { ipv6: object } };
  return { ...raw, external: { ...external, ipv6: { ...external.ipv6, gateway } } };
}

const withRiskAcceptedOn = (on: string): RawStack =>
  dualStack({ datacenters: { dc1: {}, dc2: {} }, quorumRisk: { acceptedBy: "J. Doe, Acme BV", on } });

test("a future acceptance date is an error for a new cluster, and a warning for a deployed one", () => {
  const cause = /^quorumRisk\.on: 2099-01-01 is in the future: today is 2026-12-01/;
  const [refused, beside] = validationMessages(withRiskAcceptedOn("2099-01-01"), NOTHING_DEPLOYED);
  assert.match(refused.join("\n"), cause);
  assert.deepEqual(beside, []);
  const [none, warned] = validationMessages(withRiskAcceptedOn("2099-01-01"), {
    ...NOTHING_DEPLOYED,
    isDeployed: true,
  });
  assert.deepEqual(none, []);
  assert.match(warned.join("\n"), cause);
  assert.deepEqual(
    validationMessages(withRiskAcceptedOn("2026-12-02"), NOTHING_DEPLOYED),
    [[], []],
    "that date has already begun in some time zone",
  );
});

test("a gateway in any server's /64 is refused, except on existing hosts", () => {
  for (const [gateway, owner] of [
    ["2001:db8:45:b::5", "lb-dc1"],
    ["2001:db8:45:15::1", "db-dc1"],
    ["2001:db8:45:1f::1", "app-dc1-1"],
  ] as const) {
    const [problem, ...others] = validationMessages(withGateway(gateway), NOTHING_DEPLOYED)[0];
    assert.match(
      problem!,
      new RegExp(`^external\\.ipv6\\.gateway: ${gateway} is in .* reserved for server ${owner}\\b`),
    );
    assert.deepEqual(others, []);
    assert.equal(validationMessages(withGateway(gateway), { ...NOTHING_DEPLOYED, isDeployed: true })[1].length, 1);
  }
  assert.deepEqual(validationMessages(withGateway("2001:db8:45:67a1::ff", stackOnExistingHosts()), NOTHING_DEPLOYED), [
    [],
    [],
  ]);
});

test("a link-local gateway is accepted, and pinged through the external interface", () => {
  const raw = withGateway("fe80::1");
  assert.deepEqual(validationMessages(raw, NOTHING_DEPLOYED), [[], []]);
  assert.match(
    renderPingTargets(validateAndPlan(raw, "dev", NOW).plan!.loadBalancers[0]!),
    /^external-ipv6 \S+ fe80::1%eth0 /m,
  );
  const refused = validationMessages(withGateway("fe80::"), NOTHING_DEPLOYED)[0];
  assert.match(refused.join("\n"), /fe80:: is the subnet-router anycast address of fe80::\/64/);
  const { external } = dualStack() as { external: { ipv4: object } };
  const ipv4 = { ...external.ipv4, gateway: "169.254.0.1" };
  assert.match(
    validationMessages(dualStack({ external: { ...external, ipv4 } }), NOTHING_DEPLOYED)[0].join("\n"),
    /is a link-local address/,
  );
});
