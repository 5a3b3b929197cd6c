import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { Encrypted } from "../../../../core/base/encrypted";
import { NOTHING_DEPLOYED } from "../../../../core/config/slots";
import { parseCertificates, checkMissingIssuer } from "../../../../core/plan/lint/chain";
import { validateAndPlan } from "../../../../core/plan/load";
import { dualStack, type Raw } from "../../../support/specs";
import { breaking, NOW, problemsOf } from "./break";
import { CLIENT, INTERMEDIATE, LEAF, NAMELESS, OFFERED, ROOT, SHA1, SHORT } from "./certificates.fixture";

function withCertificate(certificate: string): Raw {
  return dualStack({ certificates: { www: { certificate, privateKey: new Encrypted() } } });
}

/** Times before the default test certificate becomes valid, shortly before it expires, and after it has expired. */
const BEFORE = new Date("2026-11-22T00:00:00Z");
const SOON = new Date("2046-11-08T00:00:00Z");
const AFTER = new Date("2046-11-18T00:00:00Z");

function only(raw: Raw, now: Date, cause: RegExp): void {
  const problems = problemsOf(raw, undefined, now);
  assert.deepEqual(
    problems.map(({ path }) => path),
    ["certificates.www.certificate"],
  );
  assert.match(problems[0]!.cause, cause);
}

describe("certificates", () => {
  test("a certificate with its chain is accepted", () => {
    assert.deepEqual(problemsOf(withCertificate(LEAF + INTERMEDIATE)), []);
    assert.deepEqual(problemsOf(withCertificate(LEAF + INTERMEDIATE + ROOT)), []);
  });

  test("an expired certificate is refused", () => only(dualStack(), AFTER, /^expired on 2046-11-17/));

  test("a certificate that is not yet valid is refused", () =>
    only(dualStack(), BEFORE, /not valid before 2026-11-22T19:21:41/));

  test("a certificate without a host name in subjectAltName is refused", () =>
    only(withCertificate(NAMELESS), NOW, /has no DNS name or IP address/));

  test("a client-only certificate is refused", () => only(withCertificate(CLIENT), NOW, /lacks serverAuth/));

  test("a chain in the wrong order is refused", () => {
    const cause = /block 2 \(CN=.*\) did not issue block 1 \(CN=.*\)/;
    only(withCertificate(INTERMEDIATE + LEAF), NOW, cause);
    only(withCertificate(LEAF + ROOT), NOW, cause);
    only(withCertificate(LEAF + ROOT + INTERMEDIATE), NOW, cause);
  });

  test("a key or a signature that is too weak for OpenSSL is refused", () => {
    only(withCertificate(SHORT), NOW, /^has a key that is too short/);
    only(withCertificate(SHA1), NOW, /^is signed with SHA-1/);
  });

  test("an unused certificate is not checked", () => {
    const services = { web: { http: 80 } };
    assert.deepEqual(problemsOf({ ...withCertificate(NAMELESS), services }), []);
  });

  breaking(
    "detects a certificate that is not deployed to any load balancer",
    dualStack(),
    (plan) => plan.certificates.pop(),
    "services.web.certificate",
    /the certificate www is not deployed to any load balancer/,
  );
});

describe("warnings", () => {
  const warnings = (raw: Raw, now: Date): string[] => {
    const { plan, warnings } = validateAndPlan(raw, "dev", now);
    assert.ok(plan, "a warning must not prevent planning");
    return warnings.map(({ path, cause }) => `${path}: ${cause}`);
  };

  test("a valid stack has no warnings", () => assert.deepEqual(warnings(dualStack(), NOW), []));

  test("warns about a certificate that expires soon", () => {
    assert.deepEqual(warnings(dualStack(), SOON), ["certificates.www.certificate: expires on 2046-11-17, in 9 days"]);
    assert.deepEqual(warnings(dualStack(), new Date("2046-10-27T00:00:00Z")), []);
  });

  test("warns about a missing issuer, and gives its download URL", () => {
    const [cut, ...others] = warnings(withCertificate(LEAF), NOW);
    assert.match(cut!, /ends with block 1 \(CN=www\.example\.com\), .*\(CN=Example Intermediate\) is missing/);
    assert.deepEqual(others, []);
    assert.deepEqual(warnings(withCertificate(LEAF + INTERMEDIATE + ROOT), NOW), []);
    const chain = parseCertificates(LEAF + INTERMEDIATE);
    assert.match(checkMissingIssuer(chain)!.cause, /ends with block 2/);
    assert.equal(checkMissingIssuer(chain, [LEAF, ROOT]), undefined, "clients have the root");
    assert.match(checkMissingIssuer(parseCertificates(OFFERED))!.mend, /from http:\/\/ca\.example\/issuer\.der/);
  });

  test("warns about an advert interval that makes failover slower than the detection limit", () => {
    const [warning, ...others] = warnings(dualStack({ vrrp: { advertInterval: 4 } }), NOW);
    assert.match(warning!, /^vrrp\.advertInterval: .* only after 14\.4 s/);
    assert.deepEqual(others, []);
    assert.deepEqual(warnings(dualStack({ vrrp: { advertInterval: 2 } }), NOW), []);
  });

  test("no warnings are reported together with an error", () => {
    const raw = dualStack({ vrrp: { advertInterval: 4 } });
    const { problems, warnings: beside } = validateAndPlan(raw, "dev", AFTER, NOTHING_DEPLOYED);
    assert.deepEqual([problems.map(({ path }) => path), beside], [["certificates.www.certificate"], []]);
  });
});
