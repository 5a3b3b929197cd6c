import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { computeChange } from "../../../../core/diff/change";
import type { Deployed } from "../../../../core/diff/deployed";
import {
  fingerprintSecrets,
  describeCertificateChanges,
  describeSecretChanges,
} from "../../../../core/diff/secretChanges";
import { createRolloutRecord, type RolloutRecord } from "../../../../core/diff/rollout";
import { Encrypted } from "../../../../core/base/encrypted";
import type { Secrets } from "../../../../core/config/spec";
import { createPlan } from "../../../../core/plan/plan";
import { DerivedSecrets } from "../../../../core/secrets/derive";
import { dualStack, specOf } from "../../../support/specs";
import { SAMPLES } from "../../../support/samples";
import { stateOf } from "../../../support/state";
import { CERTIFICATE, OTHER_CERTIFICATE } from "../config/fixtures/pem";
import { parseDeployedState } from "../../../../core/diff/parseState";

const ROOT = "a root secret of the tests, 32 long";
const OTHER_ROOT = "another root secret of the tests, 32 long";
const FILE: Secrets = {
  root: ROOT,
  certificateKeys: {},
  vrrpPassword: "hidden01",
  backup: { password: "hidden06", privateKey: "hidden07" },
  userPasswords: { wp: "hidden09" },
  environments: { app: { API_KEY: "hidden02", SMTP: "hidden03" } },
};

function planned(certificate = CERTIFICATE): ReturnType<typeof createPlan> {
  return createPlan(specOf(dualStack({ certificates: { www: { certificate, privateKey: new Encrypted() } } })));
}

function derived({ root, formerRoot }: Secrets): DerivedSecrets {
  return new DerivedSecrets(root, undefined, "", formerRoot);
}

/** What the state has after a run with these. */
function after(secrets?: Secrets): Deployed {
  const nothing = parseDeployedState([]);
  const begun: RolloutRecord = {
    ...createRolloutRecord(planned(), computeChange(planned(), nothing), nothing, SAMPLES),
    ...(secrets && { secrets: fingerprintSecrets(planned(), secrets, derived(secrets)) }),
  };
  assert.ok(!JSON.stringify(begun).includes("hidden"));
  const noted = Object.entries({ Cluster: begun, Protection: begun.number }).map(([name, rollout]) => ({
    urn: `urn:pulumi:dev::ha-cluster::x::${name}`,
    type: `ha-cluster:index:${name}`,
    outputs: { rollout },
  }));
  return parseDeployedState([...stateOf(planned()), ...noted]);
}

describe("secrets that the state can't show are told to be others", () => {
  const said = (now: Partial<Secrets>, before: Secrets | undefined = FILE): string[] => {
    const secrets = { ...FILE, ...now };
    const lines = describeSecretChanges(secrets, derived(secrets), after(before));
    assert.ok(!lines.join().includes("hidden"));
    return lines.map((line) => line.split(";")[0]!);
  };

  test("nothing where they are as they were", () => assert.deepEqual(said({}), []));

  test("each variable by its name, and what comes of it", () => {
    const environments = { app: { API_KEY: "hidden04", MAIL: "hidden03" } };
    assert.deepEqual(said({ environments }), [
      "appServers.app.secrets: API_KEY is changed, MAIL is new, SMTP is removed",
    ]);
    assert.deepEqual(said({ environments: { app: { API_KEY: "hidden03", SMTP: "hidden02" } } }), [
      "appServers.app.secrets: API_KEY is changed, SMTP is changed",
    ]);
    const secrets = { ...FILE, environments };
    assert.match(
      describeSecretChanges(secrets, derived(secrets), after(FILE))[0]!,
      /; its applications restart one at a time/,
    );
  });

  test("a VRRP password, also where none was given", () => {
    assert.deepEqual(said({ vrrpPassword: "hidden05" }), ["vrrp.password: changed"]);
    const { root, certificateKeys, environments } = FILE;
    assert.deepEqual(said({}, { root, certificateKeys, environments: environments! }), ["vrrp.password: changed"]);
  });

  test("those of backups", () => {
    for (const key of ["password", "privateKey"])
      assert.deepEqual(said({ backup: { ...FILE.backup!, [key]: "hidden08" } }), [`backup.${key}: changed`]);
  });

  test("a password of a user that was there", () => {
    assert.deepEqual(said({ userPasswords: { wp: "hidden10", reports: "hidden09" } }), [
      "database.users.wp.password: changed",
    ]);
  });

  test("not because of another root secret, as long as the former one is there", () => {
    assert.deepEqual(said({ root: OTHER_ROOT, formerRoot: ROOT }), []);
    assert.deepEqual(said({ root: OTHER_ROOT, formerRoot: ROOT, vrrpPassword: "hidden05" }), [
      "vrrp.password: changed",
    ]);
    assert.match(said({ root: OTHER_ROOT }).join(), /^rootSecret: changed$/);
  });

  test("not where an earlier release noted none", () => {
    assert.deepEqual(describeSecretChanges(FILE, derived(FILE), after()), []);
  });
});

test("a certificate that load balancers don't have is told of, and until when it is valid", () => {
  assert.deepEqual(describeCertificateChanges(planned(), after()), []);
  assert.match(
    describeCertificateChanges(planned(OTHER_CERTIFICATE), after()).join(),
    /^certificates\.www: changed, valid until \d{4}-\d\d-\d\d; the load balancers are updated one at a time, .*; nothing stops$/,
  );
  assert.deepEqual(describeCertificateChanges(planned(), parseDeployedState([])), [], "nothing is built yet");
});
