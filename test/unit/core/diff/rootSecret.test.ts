import assert from "node:assert/strict";
import { createDecipheriv, pbkdf2Sync, randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { NO_OPERATOR_OVERRIDES, computeClusterChange } from "../../../../core/diff/change.ts";
import { checkDiff } from "../../../../core/diff/checkDiff.ts";
import { withSecretVersions, checkRootSecret } from "../../../../core/diff/rootSecret.ts";
import { DerivedSecrets } from "../../../../core/secrets/derive.ts";
import { LAB_PASSPHRASE, ROOT } from "../../../../dev/harness/lab/paths.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { scaledRunCount, fc } from "../../../support/randomCases.ts";
import { dualStack, stackOnExistingHosts, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";

/** Decrypts Pulumi's `v1:nonce:text` format: PBKDF2 and AES-256-GCM (sdk/go/common/resource/config/crypt.go). */
function decryptDevRootSecret(): string {
  const text = readFileSync(join(ROOT, "Pulumi.dev.yaml"), "utf8");
  const [, salt] = /^encryptionsalt: v1:([^:]+):/m.exec(text)!;
  const [, nonce, encrypted] = /rootSecret:\n +secure: v1:([^:]+):(\S+)/.exec(text)!;
  const bytes = Buffer.from(encrypted!, "base64");
  const key = pbkdf2Sync(LAB_PASSPHRASE, Buffer.from(salt!, "base64"), 1_000_000, 32, "sha256");
  const decipher = createDecipheriv("aes-256-gcm", key, Buffer.from(nonce!, "base64"));
  decipher.setAuthTag(bytes.subarray(-16));
  return Buffer.concat([decipher.update(bytes.subarray(0, -16)), decipher.final()]).toString("utf8");
}

describe("the root secret of a new cluster", () => {
  const [made, theirs] = [createPlan(specOf(dualStack())), createPlan(specOf(stackOnExistingHosts()))];
  const refused = (root: string, planned = made, standing = parseDeployedState([])): string[] =>
    checkDiff(
      planned,
      NO_OPERATOR_OVERRIDES,
      { root, certificateKeys: {} },
      standing,
      computeClusterChange(planned, standing),
    ).map(({ path, cause }) => `${path} ${cause}`);
  const PHRASES = [
    "correct horse battery staple acme",
    "Correct-Horse-Battery-Staple-2026",
    "de kat krabt de krullen van de trap",
    "HORSE.BATTERY.STAPLE.CORRECT.ACME",
    "v2.correct horse battery staple acme",
  ];

  test("is refused if it consists of words", () => {
    for (const phrase of PHRASES) {
      assert.match(refused(phrase).join(), /^rootSecret consists of words/);
      assert.deepEqual(
        refused(phrase, theirs),
        [],
        "existing hosts may already use a VRRP password derived from this secret",
      );
    }
  });

  test("must have the v2 prefix and differ from the dev stack's secret, except on documentation networks", () => {
    const root = decryptDevRootSecret();
    assert.deepEqual(refused(root), []);
    const elsewhere = {
      ...made,
      external: { ...made.external, ipv4: { ...made.external.ipv4, cidr: "192.0.3.0/24" } },
    };
    assert.match(refused(root, elsewhere).join(), /^rootSecret is the root secret of the dev stack/);
    const random = randomBytes(33).toString("base64");
    assert.deepEqual(refused(`v2.${random}`, elsewhere), []);
    assert.match(refused(random, elsewhere).join(), /^rootSecret does not begin with `v2\.`/);
  });

  test("a secret that consists of words is still accepted for a deployed cluster", () => {
    for (const phrase of PHRASES) assert.deepEqual(refused(phrase, made, parseDeployedState(stateOf(made))), []);
  });

  test("is accepted if it is random, in any encoding", async () => {
    const letters = (all: string) => (bytes: Uint8Array) => [...bytes].map((each) => all[each % all.length]).join("");
    const writings = [
      (bytes: Uint8Array) => Buffer.from(bytes).toString("base64"),
      (bytes: Uint8Array) => Buffer.from(bytes).toString("base64url"),
      (bytes: Uint8Array) => Buffer.from(bytes).toString("hex"),
      letters("abcdefghijklmnopqrstuvwxyz234567"),
    ];
    await fc.assert(
      fc.property(
        fc.noShrink(fc.constant(null).map(() => randomBytes(33))),
        fc.constantFrom(...writings),
        (bytes, write) => {
          assert.deepEqual(refused(write(bytes)), []);
        },
      ),
      { numRuns: scaledRunCount(100) },
    );
  });
});

test("rotating to a weak root secret is refused, but an interrupted rotation may continue", () => {
  const made = createPlan(specOf(dualStack()));
  const secrets = { root: "correct horse battery staple acme", formerRoot: "the first", certificateKeys: {} };
  const { publicKey } = new DerivedSecrets(secrets.formerRoot).clientKey();
  const standing = { ...parseDeployedState(stateOf(made)), publicKey };
  const next = withSecretVersions(made, secrets, standing);
  const change = computeClusterChange(next, standing);
  assert.match(checkRootSecret(next, secrets, standing, change)[0]!.cause, /consists of words/);
  const cut = { ...standing, rollout: { ...standing.rollout, versions: change.versions } };
  assert.deepEqual(checkRootSecret(next, secrets, cut, change), []);
});
