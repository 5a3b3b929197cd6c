import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "./folder.ts";

const curve = (name: string): string[] => ["ec", "-pkeyopt", `ec_paramgen_curve:${name}`];

/** The arguments of `openssl req -newkey` for each key type. */
export const KEY_TYPES = {
  RSA: ["rsa:2048"],
  prime256v1: curve("prime256v1"),
  secp384r1: curve("secp384r1"),
  secp521r1: curve("secp521r1"),
  ED25519: ["ed25519"],
  "RSA-PSS": ["rsa-pss", "-pkeyopt", "rsa_keygen_bits:2048"],
  secp256k1: curve("secp256k1"),
  secp224r1: curve("secp224r1"),
  brainpoolP256r1: curve("brainpoolP256r1"),
  sect283k1: curve("sect283k1"),
  ED448: ["ed448"],
  DSA: ["dsa:parameters.pem"],
  explicit: [...curve("prime256v1"), "-pkeyopt", "ec_param_enc:explicit"],
};

export type KeyType = keyof typeof KEY_TYPES;

/** A self-signed certificate for www.example.com that is valid from now for 90 days. */
export function createCertificate(type: KeyType): { certificate: string; key: string } {
  const folder = temporaryFolder();
  const openssl = (...args: string[]): string =>
    execFileSync("openssl", args, { cwd: folder.path, encoding: "utf8", stdio: "pipe" });
  try {
    if (type === "DSA") openssl("dsaparam", "-out", "parameters.pem", "2048");
    const certificate = openssl(
      ...["req", "-x509", "-nodes", "-days", "90", "-keyout", "key.pem", "-newkey", ...KEY_TYPES[type]],
      ...["-subj", "/CN=www.example.com", "-addext", "subjectAltName=DNS:www.example.com"],
    );
    return { certificate, key: readFileSync(join(folder.path, "key.pem"), "utf8") };
  } finally {
    folder.remove();
  }
}
