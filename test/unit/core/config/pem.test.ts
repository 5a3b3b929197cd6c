import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { describe, test } from "node:test";
import { EncryptedSecret } from "../../../../core/base/encrypted.ts";
import { splitPemBlocks, normalizePem } from "../../../../core/config/pem.ts";
import { validate } from "../../../../core/config/validate.ts";
import { goodStack } from "./fixtures/bad-stacks.ts";
import { CERTIFICATE, OTHER_CERTIFICATE, PRIVATE_KEY } from "./fixtures/pem.ts";
import { fc } from "../../../support/randomCases.ts";

const CHAIN = CERTIFICATE + OTHER_CERTIFICATE;

describe("line breaks in PEM certificates are normalized", () => {
  for (const [what, text] of [
    ["a well-formed chain is unchanged", CHAIN],
    ["files concatenated without a final line break are separated", CERTIFICATE.trim() + OTHER_CERTIFICATE.trim()],
    ["lines folded by YAML are restored", CHAIN.replaceAll("\n", " ")],
    ["indentation is removed", CHAIN.replaceAll("\n", "\n    ")],
    ["CRLF is converted to LF", CHAIN.replaceAll("\n", "\r\n")],
  ] as const) {
    test(what, () => assert.equal(normalizePem(text), CHAIN));
  }
  test("line breaks in PEM keys are normalized", () =>
    assert.equal(normalizePem(PRIVATE_KEY.replaceAll("\n", " ")), PRIVATE_KEY));
});

test("a malformed block is reported with its number", () => {
  const faults = (text: string): string[] =>
    splitPemBlocks(normalizePem(text)).flatMap(({ fault }, index) =>
      fault === undefined ? [] : [`${index + 1} ${fault}`],
    );
  const lines = OTHER_CERTIFICATE.trim().split("\n");
  assert.deepEqual(faults(CHAIN), []);
  assert.deepEqual(faults(CERTIFICATE + lines.slice(0, -1).join("\n")), [
    "2 is missing the line -----END CERTIFICATE-----",
  ]);
  assert.deepEqual(faults(lines.slice(0, -1).join("\n") + CERTIFICATE), [
    "1 is missing the line -----END CERTIFICATE-----",
  ]);
  assert.deepEqual(faults(CERTIFICATE + lines.slice(1).join("\n")), [
    "2 is missing the line -----BEGIN CERTIFICATE-----",
  ]);
  assert.deepEqual(faults(CERTIFICATE + OTHER_CERTIFICATE.replace("-----BEGIN", "—BEGIN")), [
    "2 has —BEGIN CERTIFICATE----- instead of -----BEGIN CERTIFICATE-----",
  ]);
});

test("OpenSSL reads every certificate of any damaged text that validation accepts", async () => {
  const damage = fc.record({
    at: fc.nat(CHAIN.length),
    cut: fc.integer({ min: 0, max: 40 }),
    put: fc.constantFrom("", "\n", " ", "-", "\r\n", "-----\n", "\n# issued by\n"),
  });
  await fc.assert(
    fc.property(fc.array(damage, { maxLength: 2 }), fc.constantFrom("\n", "", " "), (all, between) => {
      const whole = [CERTIFICATE, OTHER_CERTIFICATE].map((each) => each.trim()).join(between);
      const certificate = all.reduce((now, { at, cut, put }) => now.slice(0, at) + put + now.slice(at + cut), whole);
      const certificates = { www: { certificate, privateKey: new EncryptedSecret() } };
      const text = validate({ ...goodStack(), certificates }, "dev").spec?.certificates[0]?.certificate;
      if (text === undefined) return;
      const seen = execFileSync("sh", ["-c", "cat | openssl storeutl -noout /dev/stdin"], { input: text }).toString();
      assert.match(seen, new RegExp(`Total found: ${text.match(/CERTIFICATE/g)!.length / 2}$`, "m"), text);
    }),
    { numRuns: 60 },
  );
});
