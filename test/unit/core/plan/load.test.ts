import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { computeClusterChange } from "../../../../core/diff/change.ts";
import type { Deployed } from "../../../../core/state/deployed.ts";
import { createRolloutRecord } from "../../../../core/diff/rollout.ts";
import { deployedLayout } from "../../../../core/diff/deployedLayout.ts";
import { EncryptedSecret } from "../../../../core/base/encrypted.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { validateAndPlan } from "../../../../core/plan/load.ts";
import { dualStack, stackOnExistingHosts, type RawStack, specOf } from "../../../support/specs.ts";
import { stateOf, stateOfHosts } from "../../../support/state.ts";
import { CERTIFICATE, OTHER_CERTIFICATE } from "../config/fixtures/pem.ts";
import { SAMPLES } from "../../../support/samples.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import type { StateResource } from "../../../../core/state/resources.ts";

/** A date by which all test certificates have expired. */
const AFTER_EXPIRY = new Date("2200-01-01T00:00:00Z");

function withCertificate(certificate: string): RawStack {
  return dualStack({ certificates: { www: { certificate, privateKey: new EncryptedSecret() } } });
}
const FIRST = withCertificate(CERTIFICATE);
const SECOND = withCertificate(OTHER_CERTIFICATE);

/** The deployed state after a finished or interrupted run with this stack file. */
function stateAfterRun(raw: RawStack, before: Deployed, ended: boolean): Deployed {
  const planned = createPlan(specOf(raw));
  const rollout = createRolloutRecord(planned, computeClusterChange(planned, before), before, SAMPLES);
  const component = (name: string, noted: unknown): StateResource => ({
    urn: `urn:pulumi:dev::ha-cluster::x::${name}`,
    type: `ha-cluster:index:${name}`,
    outputs: { rollout: noted },
  });
  const number = ended ? rollout.number : rollout.number - 1;
  const built = planned.source === "existing" ? stateOfHosts(planned) : stateOf(planned);
  return parseDeployedState([...built, component("Cluster", rollout), component("Protection", number)]);
}

/** Validates after the certificates have expired. Returns whether that is an error or a warning, and the messages. */
function validateAfterExpiry(raw: RawStack, standing: Deployed): [string, string[]] {
  const { problems, warnings } = validateAndPlan(raw, "dev", AFTER_EXPIRY, deployedLayout(standing));
  return problems.length > 0
    ? ["refused", problems.map(({ cause }) => cause)]
    : ["warned of", warnings.map(({ cause }) => cause)];
}
const EXPIRED = ["expired on 2126-10-29"];

describe("an expired certificate", () => {
  const nothing = parseDeployedState([]);
  const built = stateAfterRun(FIRST, nothing, true);

  test("is refused for a new cluster, or if a different certificate is deployed", () => {
    assert.deepEqual(validateAfterExpiry(FIRST, nothing), ["refused", EXPIRED]);
    assert.deepEqual(validateAfterExpiry(SECOND, built), ["refused", EXPIRED]);
    assert.deepEqual(validateAfterExpiry(FIRST, stateAfterRun(SECOND, built, true)), ["refused", EXPIRED]);
  });

  test("causes only a warning if it is already deployed", () => {
    assert.deepEqual(validateAfterExpiry(FIRST, built), ["warned of", EXPIRED]);
    assert.deepEqual(validateAfterExpiry(FIRST, stateAfterRun(FIRST, built, true)), ["warned of", EXPIRED]);
  });

  test("causes only a warning if it may be deployed after an interrupted certificate change", () => {
    const cut = stateAfterRun(SECOND, built, false);
    assert.deepEqual(validateAfterExpiry(FIRST, cut), ["warned of", EXPIRED]);
    assert.deepEqual(validateAfterExpiry(SECOND, cut), ["warned of", EXPIRED]);
  });

  test("causes only a warning if an older release deployed the cluster without recording certificates", () => {
    assert.deepEqual(validateAfterExpiry(FIRST, parseDeployedState(stateOf(createPlan(specOf(FIRST))))), [
      "warned of",
      EXPIRED,
    ]);
  });

  test("causes only a warning if it is already deployed on existing hosts", () => {
    const hosts = stackOnExistingHosts("debian-12", {
      certificates: { www: { certificate: CERTIFICATE, privateKey: new EncryptedSecret() } },
    });
    assert.deepEqual(validateAfterExpiry(hosts, nothing), ["refused", EXPIRED]);
    assert.deepEqual(validateAfterExpiry(hosts, stateAfterRun(hosts, nothing, true)), ["warned of", EXPIRED]);
  });
});
