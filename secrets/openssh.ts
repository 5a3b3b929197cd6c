import { createECDH, createHash, createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";

export interface KeyPair {
  kind: KeyKind;
  /** OpenSSH's own format, as sshd wants host keys. */
  privateKey: string;
  /** The same in PKCS #8 (RFC 8410), a third as long: Go reads it, OpenSSH from 9.6 on. */
  pkcs8: string;
  /** One line, as in authorized_keys and ssh_host_*_key.pub. */
  publicKey: string;
}

/** RFC 8410: the DER in front of an Ed25519 seed that makes it a PKCS #8 key. */
const PKCS8_PREFIX = Buffer.from("302e020100300506032b657004220420", "hex");

/** Kinds of keys as OpenSSH's file names have them; a server shows one of each. */
export type KeyKind = "ed25519" | "ecdsa";

/** How many bytes at random each kind of private key is made of. */
export const SEED_BYTES: Record<KeyKind, number> = { ed25519: 32, ecdsa: 40 };

/**
 * A key pair. Libraries draw OpenSSH's check bytes at random, which would make another text, and so another server, of the
 * same key at every run: here they are given.
 *
 * @param seed {@link SEED_BYTES} of them, the private key
 * @param check 4 bytes, which OpenSSH compares to see whether decryption worked (PROTOCOL.key in its source).
 */
export function keyPairFromSeed(kind: KeyKind, seed: Buffer, check: Buffer, comment: string): KeyPair {
  const { type, key, publicParts, privateParts } = kind === "ed25519" ? ed25519(seed) : ecdsa(seed);
  const publicBlob = Buffer.concat([type, ...publicParts].map(string));
  const secret = Buffer.concat([check, check, publicBlob, ...[...privateParts, comment].map(string)]);
  const blob = Buffer.concat([
    Buffer.from("openssh-key-v1\0"),
    string("none"),
    string("none"),
    string(""),
    uint32(1),
    string(publicBlob),
    string(padded(secret)),
  ]);
  return {
    kind,
    privateKey: [
      "-----BEGIN OPENSSH PRIVATE KEY-----",
      ...blob.toString("base64").match(/.{1,70}/g)!,
      "-----END OPENSSH PRIVATE KEY-----",
      "",
    ].join("\n"),
    pkcs8: key.export({ format: "pem", type: "pkcs8" }).toString(),
    publicKey: `${type} ${publicBlob.toString("base64")} ${comment}`,
  };
}

/** Of a public key, a line or its bytes, as `ssh-keygen -l` prints it. */
export function fingerprint(key: string | Buffer): string {
  const bytes = typeof key === "string" ? Buffer.from(key.split(" ")[1]!, "base64") : key;
  return `SHA256:${createHash("sha256").update(bytes).digest("base64").replace(/=+$/, "")}`;
}

/** Any private key as every release of OpenSSH reads it. */
export function forOpenSsh(privateKey: string): string {
  const [, base64 = ""] = /^-----BEGIN PRIVATE KEY-----\n([^-]+)/.exec(privateKey) ?? [];
  const der = Buffer.from(base64, "base64");
  if (!der.subarray(0, PKCS8_PREFIX.length).equals(PKCS8_PREFIX)) return privateKey;
  return keyPairFromSeed("ed25519", der.subarray(PKCS8_PREFIX.length), Buffer.alloc(4), "").privateKey;
}

/** A key in the parts that OpenSSH's formats are made of; the private ones come after the public ones. */
interface Parts {
  type: string;
  key: KeyObject;
  publicParts: (string | Buffer)[];
  privateParts: Buffer[];
}

function ed25519(seed: Buffer): Parts {
  const key = createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, seed]), format: "der", type: "pkcs8" });
  const point = Buffer.from(createPublicKey(key).export({ format: "jwk" }).x!, "base64url");
  return { type: "ssh-ed25519", key, publicParts: [point], privateParts: [Buffer.concat([seed, point])] };
}

/** SEC 2: how many points NIST's P-256 has. */
const ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;

/** On P-256, by extra random bits (FIPS 186-5, A.2.1): not every number of 32 bytes is a key. */
function ecdsa(seed: Buffer): Parts {
  const number = (BigInt(`0x${seed.toString("hex")}`) % (ORDER - 1n)) + 1n;
  const bytes = Buffer.from(number.toString(16).padStart(64, "0"), "hex");
  const pair = createECDH("prime256v1");
  pair.setPrivateKey(bytes);
  const point = pair.getPublicKey();
  const [x, y, d] = [point.subarray(1, 33), point.subarray(33), bytes].map((each) => each.toString("base64url"));
  const key = createPrivateKey({ format: "jwk", key: { kty: "EC", crv: "P-256", x: x!, y: y!, d: d! } });
  return { type: "ecdsa-sha2-nistp256", key, publicParts: ["nistp256", point], privateParts: [mpint(bytes)] };
}

function uint32(value: number): Buffer {
  const buffer = Buffer.alloc(4);
  buffer.writeUInt32BE(value);
  return buffer;
}

/** RFC 4251 section 5: a length, then the bytes. */
function string(value: string | Buffer): Buffer {
  const bytes = Buffer.from(value);
  return Buffer.concat([uint32(bytes.length), bytes]);
}

/** The same section: no zeros in front, but one where the number would be a negative one. */
function mpint(bytes: Buffer): Buffer {
  const digits = bytes.subarray(bytes.findIndex((byte) => byte !== 0));
  return digits[0]! < 0x80 ? digits : Buffer.concat([Buffer.alloc(1), digits]);
}

/** Bytes 1, 2, 3 … up to the cipher's block size, which is 8 for "none". */
function padded(secret: Buffer): Buffer {
  const missing = (8 - (secret.length % 8)) % 8;
  return Buffer.concat([secret, Buffer.from(Array.from({ length: missing }, (_, index) => index + 1))]);
}
