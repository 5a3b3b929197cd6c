import { createCipheriv, randomBytes, scryptSync } from "node:crypto";

const fromLittleEndian = (bytes: Uint8Array): bigint => BigInt(`0x${Buffer.from(bytes).reverse().toString("hex")}`);

/** Node.js offers Poly1305 only together with ChaCha20. */
function computePoly1305Aes(key: Buffer, nonce: Buffer, message: Buffer): Buffer {
  const factor = fromLittleEndian(key.subarray(16)) & 0x0ffffffc0ffffffc0ffffffc0fffffffn;
  let sum = 0n;
  for (let offset = 0; offset < message.length; offset += 16) {
    const block = fromLittleEndian(Buffer.from([...message.subarray(offset, offset + 16), 1]));
    sum = ((sum + block) * factor) % (2n ** 130n - 5n);
  }
  sum += fromLittleEndian(createCipheriv("aes-128-ecb", key.subarray(0, 16), null).update(nonce));
  return Buffer.from(BigInt.asUintN(128, sum).toString(16).padStart(32, "0"), "hex").reverse();
}

/**
 * Returns a restic key file with trivial scrypt parameters. restic's own cost half a second of CPU at each start, which
 * would be much of a backup test's time, and it has no option to lower them.
 *
 * @param masterKey the output of `restic cat masterkey`
 */
export function createFastResticKey(masterKey: string, password: string): string {
  const [cost, salt, nonce] = [{ N: 128, r: 1, p: 1 }, randomBytes(64), randomBytes(16)];
  const key = scryptSync(password, salt, 64, cost);
  const encrypted = createCipheriv("aes-256-ctr", key.subarray(0, 32), nonce).update(masterKey);
  const data = Buffer.concat([nonce, encrypted, computePoly1305Aes(key.subarray(32), nonce, encrypted)]);
  return JSON.stringify({ kdf: "scrypt", ...cost, salt: salt.toString("base64"), data: data.toString("base64") });
}
