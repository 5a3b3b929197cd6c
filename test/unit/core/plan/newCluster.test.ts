import assert from "node:assert/strict";
import { test } from "node:test";
import { NOTHING_DEPLOYED, type DeployedLayout } from "../../../../core/config/slots";
import { validateAndPlan } from "../../../../core/plan/load";
import { renderNetworks } from "../../../../core/render/network";
import { dualStack, existing, type Raw } from "../../../support/specs";
import { NOW } from "./break";

function said(raw: Raw, standing: DeployedLayout): [problems: string[], warnings: string[]] {
  const { problems, warnings } = validateAndPlan(raw, "dev", NOW, standing);
  const [found, warned] = [problems, warnings].map((all) => all.map(({ path, cause }) => `${path}: ${cause}`));
  return [found!, warned!];
}

function withGateway(gateway: string, raw = dualStack()): Raw {
  const { external } = raw as { external: { ipv6: object } };
  return { ...raw, external: { ...external, ipv6: { ...external.ipv6, gateway } } };
}

const signedOn = (on: string): Raw =>
  dualStack({ datacenters: { dc1: {}, dc2: {} }, quorumRisk: { acceptedBy: "J. Doe, Acme BV", on } });

test("a future acceptance date is an error for a new cluster, and a warning for a deployed one", () => {
  const cause = /^quorumRisk\.on: 2099-01-01 is in the future: today is 2026-12-01/;
  const [refused, beside] = said(signedOn("2099-01-01"), NOTHING_DEPLOYED);
  assert.match(refused.join("\n"), cause);
  assert.deepEqual(beside, []);
  const [none, warned] = said(signedOn("2099-01-01"), { ...NOTHING_DEPLOYED, built: true });
  assert.deepEqual(none, []);
  assert.match(warned.join("\n"), cause);
  assert.deepEqual(
    said(signedOn("2026-12-02"), NOTHING_DEPLOYED),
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
    const [problem, ...others] = said(withGateway(gateway), NOTHING_DEPLOYED)[0];
    assert.match(
      problem!,
      new RegExp(`^external\\.ipv6\\.gateway: ${gateway} is in .* reserved for server ${owner}\\b`),
    );
    assert.deepEqual(others, []);
    assert.equal(said(withGateway(gateway), { ...NOTHING_DEPLOYED, built: true })[1].length, 1);
  }
  assert.deepEqual(said(withGateway("2001:db8:45:67a1::ff", existing()), NOTHING_DEPLOYED), [[], []]);
});

test("a link-local gateway is accepted, and pinged through the external interface", () => {
  const raw = withGateway("fe80::1");
  assert.deepEqual(said(raw, NOTHING_DEPLOYED), [[], []]);
  assert.match(
    renderNetworks(validateAndPlan(raw, "dev", NOW).plan!.loadBalancers[0]!),
    /^external-ipv6 \S+ fe80::1%eth0 /m,
  );
  const refused = said(withGateway("fe80::"), NOTHING_DEPLOYED)[0];
  assert.match(refused.join("\n"), /fe80:: is the subnet-router anycast address of fe80::\/64/);
  const { external } = dualStack() as { external: { ipv4: object } };
  const ipv4 = { ...external.ipv4, gateway: "169.254.0.1" };
  assert.match(
    said(dualStack({ external: { ...external, ipv4 } }), NOTHING_DEPLOYED)[0].join("\n"),
    /is a link-local address/,
  );
});
