import assert from "node:assert/strict";
import { test } from "node:test";
import { EncryptedSecret } from "../../../../../../../core/base/encrypted.ts";
import { UNKNOWN_DEPLOYMENT, NOTHING_DEPLOYED, type DeployedLayout } from "../../../../../../../core/config/slots.ts";
import { digestPem } from "../../../../../../../core/tiers/balancer/plan/certificateChain.ts";
import { validateAndPlan, type PlanResult } from "../../../../../../../core/plan/load.ts";
import { createCertificate } from "../../../../../../support/keyTypes.ts";
import { dualStack } from "../../../../../../support/specs.ts";

function loadWith(certificate: string, deployed: DeployedLayout): PlanResult {
  const raw = dualStack({ certificates: { www: { certificate, privateKey: new EncryptedSecret() } } });
  return validateAndPlan(raw, "dev", new Date(), deployed);
}

for (const type of ["secp256k1", "secp224r1", "brainpoolP256r1", "sect283k1", "ED448", "DSA", "explicit"] as const)
  test(`a key of type ${type} is refused, with or without the deployed state`, () => {
    const { certificate } = createCertificate(type);
    for (const deployed of [NOTHING_DEPLOYED, UNKNOWN_DEPLOYMENT]) {
      const [problem, ...others] = loadWith(certificate, deployed).problems;
      assert.equal(problem?.path, "certificates.www.certificate");
      assert.ok(problem.cause.includes(type), problem.cause);
      assert.match(problem.hint, /P-256/);
      assert.deepEqual(others, []);
    }
  });

for (const type of ["secp521r1", "ED25519", "RSA-PSS"] as const)
  test(`a key of type ${type} gets a warning`, () => {
    const { problems, warnings } = loadWith(createCertificate(type).certificate, NOTHING_DEPLOYED);
    assert.deepEqual([problems, warnings.map(({ cause }) => cause.includes(type))], [[], [true]]);
  });

for (const type of ["RSA", "prime256v1", "secp384r1"] as const)
  test(`a key of type ${type} is accepted`, () => {
    const { problems, warnings } = loadWith(createCertificate(type).certificate, NOTHING_DEPLOYED);
    assert.deepEqual([problems, warnings], [[], []]);
  });

test("an unusable key that is already deployed gets a warning and does not block other changes", () => {
  const { certificate } = createCertificate("secp256k1");
  const { problems, warnings } = loadWith(certificate, { ...NOTHING_DEPLOYED, certificates: [digestPem(certificate)] });
  assert.deepEqual([problems, warnings.map(({ cause }) => cause.includes("secp256k1"))], [[], [true]]);
});
