import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { EncryptedSecret } from "../../../../../../../core/base/encrypted.ts";
import type { Problem } from "../../../../../../../core/config/problems.ts";
import { NOTHING_DEPLOYED } from "../../../../../../../core/config/slots.ts";
import {
  parseCertificates,
  checkMissingIssuer,
} from "../../../../../../../core/tiers/balancer/plan/certificateChain.ts";
import { validateAndPlan } from "../../../../../../../core/plan/load.ts";
import { NOW, dualStack, type RawStack } from "../../../../../../support/specs.ts";
import {
  CLIENT_ONLY,
  INTERMEDIATE,
  LEAF,
  WITHOUT_ALT_NAME,
  WITH_ISSUER_URL,
  ROOT,
  SHA1,
  SHORT_KEY,
} from "../../../../plan/certificates.fixture.ts";

function withCertificate(certificate: string): RawStack {
  return dualStack({ certificates: { www: { certificate, privateKey: new EncryptedSecret() } } });
}

/** Times before the default test certificate becomes valid, shortly before it expires, and after it has expired. */
const BEFORE_VALIDITY = new Date("2026-11-22T00:00:00Z");
const NEAR_EXPIRY = new Date("2046-11-08T00:00:00Z");
const AFTER_EXPIRY = new Date("2046-11-18T00:00:00Z");

function findPlanProblems(raw: RawStack, now = NOW): Problem[] {
  return validateAndPlan(raw, "dev", now, NOTHING_DEPLOYED).problems;
}

function assertSingleProblem(raw: RawStack, now: Date, cause: RegExp): void {
  const problems = findPlanProblems(raw, now);
  assert.deepEqual(
    problems.map(({ path }) => path),
    ["certificates.www.certificate"],
  );
  assert.match(problems[0]!.cause, cause);
}

describe("certificates", () => {
  test("a certificate with its chain is accepted", () => {
    assert.deepEqual(findPlanProblems(withCertificate(LEAF + INTERMEDIATE)), []);
    assert.deepEqual(findPlanProblems(withCertificate(LEAF + INTERMEDIATE + ROOT)), []);
  });

  test("an expired certificate is refused", () =>
    assertSingleProblem(dualStack(), AFTER_EXPIRY, /^expired on 2046-11-17/));

  test("a certificate that is not yet valid is refused", () =>
    assertSingleProblem(dualStack(), BEFORE_VALIDITY, /not valid before 2026-11-22T19:21:41/));

  test("a certificate without a host name in subjectAltName is refused", () =>
    assertSingleProblem(withCertificate(WITHOUT_ALT_NAME), NOW, /has no DNS name or IP address/));

  test("a client-only certificate is refused", () =>
    assertSingleProblem(withCertificate(CLIENT_ONLY), NOW, /lacks serverAuth/));

  test("a chain in the wrong order is refused", () => {
    const cause = /block 2 \(CN=.*\) did not issue block 1 \(CN=.*\)/;
    assertSingleProblem(withCertificate(INTERMEDIATE + LEAF), NOW, cause);
    assertSingleProblem(withCertificate(LEAF + ROOT), NOW, cause);
    assertSingleProblem(withCertificate(LEAF + ROOT + INTERMEDIATE), NOW, cause);
  });

  test("a key or a signature that is too weak for OpenSSL is refused", () => {
    assertSingleProblem(withCertificate(SHORT_KEY), NOW, /^has a key that is too short/);
    assertSingleProblem(withCertificate(SHA1), NOW, /^is signed with SHA-1/);
  });

  test("an unused certificate is not checked", () => {
    const services = { web: { http: 80 } };
    assert.deepEqual(findPlanProblems({ ...withCertificate(WITHOUT_ALT_NAME), services }), []);
  });
});

describe("warnings", () => {
  const warnings = (raw: RawStack, now: Date): string[] => {
    const { plan, warnings } = validateAndPlan(raw, "dev", now);
    assert.ok(plan, "a warning must not prevent planning");
    return warnings.map(({ path, cause }) => `${path}: ${cause}`);
  };

  test("a valid stack has no warnings", () => assert.deepEqual(warnings(dualStack(), NOW), []));

  test("warns about a certificate that expires soon", () => {
    assert.deepEqual(warnings(dualStack(), NEAR_EXPIRY), [
      "certificates.www.certificate: expires on 2046-11-17, in 9 days",
    ]);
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
    assert.match(
      checkMissingIssuer(parseCertificates(WITH_ISSUER_URL))!.hint,
      /from http:\/\/ca\.example\/issuer\.der/,
    );
  });

  test("warns about an advert interval that makes failover slower than the detection limit", () => {
    const [warning, ...others] = warnings(dualStack({ vrrp: { advertInterval: 4 } }), NOW);
    assert.match(warning!, /^vrrp\.advertInterval: .* only after 14\.4 s/);
    assert.deepEqual(others, []);
    assert.deepEqual(warnings(dualStack({ vrrp: { advertInterval: 2 } }), NOW), []);
  });

  test("no warnings are reported together with an error", () => {
    const raw = dualStack({ vrrp: { advertInterval: 4 } });
    const { problems, warnings: beside } = validateAndPlan(raw, "dev", AFTER_EXPIRY, NOTHING_DEPLOYED);
    assert.deepEqual([problems.map(({ path }) => path), beside], [["certificates.www.certificate"], []]);
  });
});
