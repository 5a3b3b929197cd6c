import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { computeClusterChange } from "../../../../core/diff/change.ts";
import type { Deployed } from "../../../../core/state/deployed.ts";
import {
  fingerprintSecrets,
  describeCertificateChanges,
  describeSecretChanges,
} from "../../../../core/diff/secretChanges.ts";
import { createRolloutRecord } from "../../../../core/diff/rollout.ts";
import { EncryptedSecret } from "../../../../core/base/encrypted.ts";
import type { Secrets } from "../../../../core/config/spec.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { DerivedSecrets } from "../../../../core/secrets/derive.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { SAMPLES } from "../../../support/samples.ts";
import { stateOf } from "../../../support/state.ts";
import { CERTIFICATE, OTHER_CERTIFICATE } from "../config/fixtures/pem.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import type { RolloutRecord } from "../../../../core/state/rolloutRecord.ts";

const ROOT = "a root secret of the tests, 32 long";
const OTHER_ROOT = "another root secret of the tests, 32 long";
const STACK_SECRETS: Secrets = {
  root: ROOT,
  certificateKeys: {},
  vrrpPassword: "hidden01",
  backup: { password: "hidden06", privateKey: "hidden07" },
  userPasswords: { wp: "hidden09" },
  environments: { app: { API_KEY: "hidden02", SMTP: "hidden03" } },
};

function planWithCertificate(certificate = CERTIFICATE): ReturnType<typeof createPlan> {
  return createPlan(specOf(dualStack({ certificates: { www: { certificate, privateKey: new EncryptedSecret() } } })));
}

function deriveSecrets({ root, formerRoot }: Secrets): DerivedSecrets {
  return new DerivedSecrets(root, undefined, "", formerRoot);
}

/** The deployed state after a run with these secrets. */
function stateAfterRun(secrets?: Secrets): Deployed {
  const nothing = parseDeployedState([]);
  const begun: RolloutRecord = {
    ...createRolloutRecord(
      planWithCertificate(),
      computeClusterChange(planWithCertificate(), nothing),
      nothing,
      SAMPLES,
    ),
    ...(secrets && { secrets: fingerprintSecrets(planWithCertificate(), secrets, deriveSecrets(secrets)) }),
  };
  assert.ok(!JSON.stringify(begun).includes("hidden"));
  const noted = Object.entries({ Cluster: begun, Protection: begun.number }).map(([name, rollout]) => ({
    urn: `urn:pulumi:dev::ha-cluster::x::${name}`,
    type: `ha-cluster:index:${name}`,
    outputs: { rollout },
  }));
  return parseDeployedState([...stateOf(planWithCertificate()), ...noted]);
}

describe("the summary reports changed secrets without revealing them", () => {
  const said = (now: Partial<Secrets>, before: Secrets | undefined = STACK_SECRETS): string[] => {
    const secrets = { ...STACK_SECRETS, ...now };
    const lines = describeSecretChanges(secrets, deriveSecrets(secrets), stateAfterRun(before));
    assert.ok(!lines.join().includes("hidden"));
    return lines.map((line) => line.split(";")[0]!);
  };

  test("reports nothing if no secret changed", () => assert.deepEqual(said({}), []));

  test("names each changed, new and removed variable, and announces the restart", () => {
    const environments = { app: { API_KEY: "hidden04", MAIL: "hidden03" } };
    assert.deepEqual(said({ environments }), [
      "appServers.app.secrets: API_KEY is changed, MAIL is new, SMTP is removed",
    ]);
    assert.deepEqual(said({ environments: { app: { API_KEY: "hidden03", SMTP: "hidden02" } } }), [
      "appServers.app.secrets: API_KEY is changed, SMTP is changed",
    ]);
    const secrets = { ...STACK_SECRETS, environments };
    assert.match(
      describeSecretChanges(secrets, deriveSecrets(secrets), stateAfterRun(STACK_SECRETS))[0]!,
      /; its applications restart one at a time/,
    );
  });

  test("reports a changed or newly set VRRP password", () => {
    assert.deepEqual(said({ vrrpPassword: "hidden05" }), ["vrrp.password: changed"]);
    const { root, certificateKeys, environments } = STACK_SECRETS;
    assert.deepEqual(said({}, { root, certificateKeys, environments: environments! }), ["vrrp.password: changed"]);
  });

  test("reports a changed backup password or private key", () => {
    for (const key of ["password", "privateKey"])
      assert.deepEqual(said({ backup: { ...STACK_SECRETS.backup!, [key]: "hidden08" } }), [`backup.${key}: changed`]);
  });

  test("reports a changed password only for an existing database user", () => {
    assert.deepEqual(said({ userPasswords: { wp: "hidden10", reports: "hidden09" } }), [
      "database.users.wp.password: changed",
    ]);
  });

  test("a root secret rotation does not mark secrets as changed while the former root secret is set", () => {
    assert.deepEqual(said({ root: OTHER_ROOT, formerRoot: ROOT }), []);
    assert.deepEqual(said({ root: OTHER_ROOT, formerRoot: ROOT, vrrpPassword: "hidden05" }), [
      "vrrp.password: changed",
    ]);
    assert.match(said({ root: OTHER_ROOT }).join(), /^rootSecret: changed$/);
  });

  test("reports nothing if an older release recorded no fingerprints", () => {
    assert.deepEqual(describeSecretChanges(STACK_SECRETS, deriveSecrets(STACK_SECRETS), stateAfterRun()), []);
  });
});

test("the summary reports a changed certificate with its expiry date", () => {
  assert.deepEqual(describeCertificateChanges(planWithCertificate(), stateAfterRun()), []);
  assert.match(
    describeCertificateChanges(planWithCertificate(OTHER_CERTIFICATE), stateAfterRun()).join(),
    /^certificates\.www: changed, valid until \d{4}-\d\d-\d\d; the load balancers are updated one at a time, .*; nothing stops$/,
  );
  assert.deepEqual(
    describeCertificateChanges(planWithCertificate(), parseDeployedState([])),
    [],
    "a new cluster has no certificate changes",
  );
});
