import assert from "node:assert/strict";
import { createECDH, createPrivateKey, type KeyObject, verify } from "node:crypto";
import { test } from "node:test";
import { signWithEcdsa } from "../../../../core/secrets/signWithEcdsa.ts";

function importKey(hex: string): KeyObject {
  const curve = createECDH("prime256v1");
  curve.setPrivateKey(hex, "hex");
  const point = curve.getPublicKey();
  const [x, y, d] = [point.subarray(1, 33), point.subarray(33), curve.getPrivateKey()].map((each) =>
    each.toString("base64url"),
  );
  return createPrivateKey({ format: "jwk", key: { kty: "EC", crv: "P-256", x: x!, y: y!, d: d! } });
}

const KEY = importKey("c9afa9d845ba75166b5c215767b1d6934e50c3db36e89b127b8a622b120f6721");

test("matches the test vector of RFC 6979, appendix A.2.5", () => {
  const r = "efd48b2aacb6a8fd1140dd9cd45e81d69d2c877b56aaf991c34d0ea84eaf3716";
  const s = "f7cb1c942d657c41d436c7a1b6e29f65f3e900dbb9aff4064dc4ab2f843acda8";
  assert.equal(signWithEcdsa(Buffer.from("sample"), KEY).toString("hex"), `3046022100${r}022100${s}`);
});

test("OpenSSL accepts the signatures, up to the first one with a short integer", () => {
  for (let number = 0, length = Infinity; length >= 70; number++) {
    const content = Buffer.from(String(number));
    const signature = signWithEcdsa(content, KEY);
    assert.ok(verify("sha256", content, KEY, signature), `message ${number}`);
    length = signature.length;
  }
});
