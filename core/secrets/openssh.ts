import { createECDH, createPrivateKey, createPublicKey, hash, type KeyObject } from "node:crypto";

export interface KeyPair {
  kind: KeyKind;
  /** The private key in OpenSSH format, which sshd requires for host keys. */
  privateKey: string;
  /** The private key in PKCS #8 format (RFC 8410), a third of the size. Go and OpenSSH 9.6 or later can read it. */
  pkcs8: string;
  /** The public key as one line, as in authorized_keys and ssh_host_*_key.pub. */
  publicKey: string;
}

/** The DER prefix that turns an Ed25519 seed into a PKCS #8 key (RFC 8410). */
const PKCS8_PREFIX = Buffer.from("302e020100300506032b657004220420", "hex");

/** Key types, spelled as in OpenSSH's file names. A server offers one host key of each type. */
export type KeyKind = "ed25519" | "ecdsa";

/** The number of random bytes needed to generate a private key of each type. */
export const SEED_BYTES: Record<KeyKind, number> = { ed25519: 32, ecdsa: 40 };

/**
 * Builds a key pair deterministically. Libraries generate OpenSSH's check bytes at random, which would change the key
 * file on every run and so replace the server. Here the caller supplies them.
 *
 * @param seed the private key material, of the length given in {@link SEED_BYTES}
 * @param check 4 bytes that OpenSSH uses to verify decryption (see PROTOCOL.key in the OpenSSH source)
 */
export function keyPairFromSeed(kind: KeyKind, seed: Buffer, check: Buffer, comment: string): KeyPair {
  const { type, key, publicParts, privateParts } = kind === "ed25519" ? deriveEd25519Key(seed) : deriveEcdsaKey(seed);
  const publicBlob = Buffer.concat([type, ...publicParts].map(encodeSshString));
  const secret = Buffer.concat([check, check, publicBlob, ...[...privateParts, comment].map(encodeSshString)]);
  const blob = Buffer.concat([
    Buffer.from("openssh-key-v1\0"),
    encodeSshString("none"),
    encodeSshString("none"),
    encodeSshString(""),
    encodeUint32(1),
    encodeSshString(publicBlob),
    encodeSshString(padToBlockSize(secret)),
  ]);
  return {
    kind,
    privateKey: [
      "-----BEGIN OPENSSH PRIVATE KEY-----",
      ...blob.toString("base64").match(/.{1,70}/g)!,
      "-----END OPENSSH PRIVATE KEY-----",
      "",
    ].join("\n"),
    pkcs8: key.export({ format: "pem", type: "pkcs8" }),
    publicKey: `${type} ${publicBlob.toString("base64")} ${comment}`,
  };
}

/** Returns the fingerprint that `ssh-keygen -l` prints, given a public key line or the raw key bytes. */
export function sshFingerprint(key: string | Buffer): string {
  const bytes = typeof key === "string" ? Buffer.from(key.split(" ")[1]!, "base64") : key;
  return `SHA256:${hash("sha256", bytes, "base64").replace(/=+$/, "")}`;
}

/** Converts an Ed25519 PKCS #8 key to the format that all OpenSSH versions read. Returns other keys unchanged. */
export function toOpenSshPrivateKey(privateKey: string): string {
  const [, base64 = ""] = /^-----BEGIN PRIVATE KEY-----\n([^-]+)/.exec(privateKey) ?? [];
  const der = Buffer.from(base64, "base64");
  if (!der.subarray(0, PKCS8_PREFIX.length).equals(PKCS8_PREFIX)) return privateKey;
  return keyPairFromSeed("ed25519", der.subarray(PKCS8_PREFIX.length), Buffer.alloc(4), "").privateKey;
}

/** The fields of a key in OpenSSH's encoding, where the private fields follow the public ones. */
interface KeyComponents {
  type: string;
  key: KeyObject;
  publicParts: (string | Buffer)[];
  privateParts: Buffer[];
}

function deriveEd25519Key(seed: Buffer): KeyComponents {
  const key = createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, seed]), format: "der", type: "pkcs8" });
  const point = Buffer.from(createPublicKey(key).export({ format: "jwk" }).x!, "base64url");
  return { type: "ssh-ed25519", key, publicParts: [point], privateParts: [Buffer.concat([seed, point])] };
}

/** The group order of the NIST P-256 curve (SEC 2). */
const P256_ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;

/** Derives a P-256 key using extra random bits (FIPS 186-5, A.2.1), because not every 32-byte number is a valid key. */
function deriveEcdsaKey(seed: Buffer): KeyComponents {
  const number = (BigInt(`0x${seed.toString("hex")}`) % (P256_ORDER - 1n)) + 1n;
  const bytes = Buffer.from(number.toString(16).padStart(64, "0"), "hex");
  const pair = createECDH("prime256v1");
  pair.setPrivateKey(bytes);
  const point = pair.getPublicKey();
  const [x, y, d] = [point.subarray(1, 33), point.subarray(33), bytes].map((each) => each.toString("base64url"));
  const key = createPrivateKey({ format: "jwk", key: { kty: "EC", crv: "P-256", x: x!, y: y!, d: d! } });
  return { type: "ecdsa-sha2-nistp256", key, publicParts: ["nistp256", point], privateParts: [encodeMpint(bytes)] };
}

function encodeUint32(value: number): Buffer {
  const buffer = Buffer.alloc(4);
  buffer.writeUInt32BE(value);
  return buffer;
}

/** Encodes an SSH string (RFC 4251 section 5): a 32-bit length, then the bytes. */
function encodeSshString(value: string | Buffer): Buffer {
  const bytes = Buffer.from(value);
  return Buffer.concat([encodeUint32(bytes.length), bytes]);
}

/** Encodes an mpint (RFC 4251 section 5): no leading zero bytes, except one if the high bit is set. */
function encodeMpint(bytes: Buffer): Buffer {
  const digits = bytes.subarray(bytes.findIndex((byte) => byte !== 0));
  return digits[0]! < 0x80 ? digits : Buffer.concat([Buffer.alloc(1), digits]);
}

/** Pads with the bytes 1, 2, 3 … to the cipher's block size, which is 8 for the cipher "none". */
function padToBlockSize(secret: Buffer): Buffer {
  const missing = (8 - (secret.length % 8)) % 8;
  return Buffer.concat([secret, Buffer.from(Array.from({ length: missing }, (_, index) => index + 1))]);
}
