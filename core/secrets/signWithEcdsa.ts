import type { KeyObject } from "node:crypto";
import { p256 } from "@noble/curves/nist.js";

/**
 * Signs with P-256 and SHA-256, and returns the signature in DER format. The same input gives the same signature
 * (RFC 6979), whereas Node.js can only use a random nonce.
 */
export function signWithEcdsa(content: Buffer, key: KeyObject): Buffer {
  const secret = Buffer.from(key.export({ format: "jwk" }).d!, "base64url");
  return Buffer.from(p256.sign(content, secret, { prehash: true, lowS: false, format: "der" }));
}
