import assert from "node:assert/strict";
import { test } from "node:test";
import { checkAuthorizedKeys } from "../../../../../core/config/checks/authorizedKeys.ts";
import { createPlan } from "../../../../../core/plan/plan.ts";
import { renderOperatorSshKeyFiles } from "../../../../../core/push/render/logins.ts";
import { fc } from "../../../../support/randomCases.ts";
import { dualStack, specOf } from "../../../../support/specs.ts";

/** Encodes a public key in the RFC 4253 format, where each field is prefixed with its length. */
function blob(...fields: (string | Uint8Array)[]): string {
  return Buffer.concat(
    fields.flatMap((field) => {
      const bytes = Buffer.from(field);
      const length = Buffer.alloc(4);
      length.writeUInt32BE(bytes.length);
      return [length, bytes];
    }),
  ).toString("base64");
}

const bytes = (length: number) => fc.uint8Array({ minLength: length, maxLength: length });
const key = fc.oneof(
  bytes(32).map((point) => ["ssh-ed25519", blob("ssh-ed25519", point)]),
  bytes(32).map((point) => ["sk-ssh-ed25519@openssh.com", blob("sk-ssh-ed25519@openssh.com", point, "ssh:")]),
  bytes(65).map((point) => ["ecdsa-sha2-nistp256", blob("ecdsa-sha2-nistp256", "nistp256", point)]),
  bytes(257).map((modulus) => ["ssh-rsa", blob("ssh-rsa", new Uint8Array([1, 0, 1]), modulus)]),
) as fc.Arbitrary<[type: string, base64: string]>;

const problems = (ann: string): unknown[] => [...checkAuthorizedKeys({ ssh: { authorizedKeys: { ann } } })];

test("accepts complete public keys with or without a comment, and rejects truncated ones", async () => {
  await fc.assert(
    fc.property(
      key,
      fc.constantFrom("", " ann@laptop", " ann, her second one\n"),
      fc.nat(),
      ([type, text], end, cut) => {
        assert.deepEqual(problems(`${type} ${text}${end}`), []);
        const short = Buffer.from(text, "base64").subarray(0, cut % (text.length / 2));
        assert.equal(problems(`${type} ${short.toString("base64")}${end}`).length, 1);
        assert.equal(problems(`restrict,pty ${type} ${text}${end}`).length, 1);
      },
    ),
  );
});

test("each key is installed on every server under its name, and nothing is installed without keys", () => {
  const key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f";
  const files = (ssh: object): string[] =>
    renderOperatorSshKeyFiles(createPlan(specOf(dualStack({ ssh })))).map(({ text }) => text);
  assert.deepEqual(files({}), []);
  assert.equal(files({ authorizedKeys: { bob: `${key} ann@laptop\n` } })[1], `${key} bob\n`);
});
