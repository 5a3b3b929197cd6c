import { createECDH, createHash, createHmac, type KeyObject } from "node:crypto";

/** The order of the curve P-256. */
const ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;

const toNumber = (bytes: Buffer): bigint => BigInt(`0x${bytes.toString("hex")}`);
const toBytes = (value: bigint): Buffer => Buffer.from(value.toString(16).padStart(64, "0"), "hex");

/**
 * Signs with P-256 and SHA-256, and returns the signature in DER format. The same input gives the same signature
 * (RFC 6979), whereas Node.js can only use a random nonce.
 */
export function signWithEcdsa(content: Buffer, key: KeyObject): Buffer {
  const secret = toNumber(Buffer.from(key.export({ format: "jwk" }).d!, "base64url"));
  const digest = toNumber(createHash("sha256").update(content).digest()) % ORDER;
  const nonce = deriveNonce(Buffer.concat([toBytes(secret), toBytes(digest)]));
  const curve = createECDH("prime256v1");
  curve.setPrivateKey(toBytes(nonce));
  const r = toNumber(curve.getPublicKey().subarray(1, 33)) % ORDER;
  const s = (invert(nonce) * (digest + r * secret)) % ORDER;
  const integers = Buffer.concat([r, s].map(encodeDerInteger));
  return Buffer.concat([Buffer.of(0x30, integers.length), integers]);
}

/** RFC 6979, section 3.2. */
function deriveNonce(seed: Buffer): bigint {
  let [key, value]: [Buffer, Buffer] = [Buffer.alloc(32), Buffer.alloc(32, 1)];
  const hmac = (...parts: Buffer[]): Buffer => createHmac("sha256", key).update(Buffer.concat(parts)).digest();
  const update = (...input: Buffer[]): void => {
    key = hmac(value, ...input);
    value = hmac(value);
  };
  update(Buffer.of(0), seed);
  update(Buffer.of(1), seed);
  for (;;) {
    value = hmac(value);
    const nonce = toNumber(value);
    if (nonce > 0n && nonce < ORDER) return nonce;
    update(Buffer.of(0));
  }
}

/** The order is prime, so the inverse is the power of ORDER - 2. */
function invert(value: bigint): bigint {
  let result = 1n;
  for (const bit of (ORDER - 2n).toString(2)) result = (result * result * (bit === "1" ? value : 1n)) % ORDER;
  return result;
}

/** A DER integer is signed, so it needs room for one more bit. */
function encodeDerInteger(value: bigint): Buffer {
  const length = (value.toString(2).length >> 3) + 1;
  return Buffer.concat([Buffer.of(0x02, length), Buffer.from(value.toString(16).padStart(2 * length, "0"), "hex")]);
}
