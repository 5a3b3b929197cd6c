import type { KeyObject, X509Certificate } from "node:crypto";

/**
 * The OpenSSL names of the certificate key types that all common TLS clients support. test/daemons/key-types.test.ts
 * checks this list and the next with real handshakes.
 */
const WIDELY_SUPPORTED_KEY_TYPES = ["rsa", "prime256v1", "secp384r1"];
/** Certificate key types that OpenSSL clients such as curl accept, but whose signature algorithms Chrome lacks. */
const NON_BROWSER_KEY_TYPES = ["secp521r1", "ed25519", "rsa-pss"];

/**
 * The DER form of the OID prime-field, which a key contains only if it spells out its curve (RFC 5480 forbids that).
 */
const EXPLICIT_CURVE_OID = Buffer.from("06072a8648ce3d0101", "hex");

export const UNSUPPORTED_KEY_TYPE_HINT =
  "create an ECDSA P-256 key (`openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256`) or an RSA key of at least 2048 bits, get a certificate for it, and set both in the stack file";

/** Why TLS clients cannot use a server certificate's key. Undefined if they can. */
export function checkKeyType(certificate: X509Certificate): { cause: string; isUnusable: boolean } | undefined {
  const key = readPublicKey(certificate);
  const curve = key?.asymmetricKeyDetails?.namedCurve;
  const type = curve ?? key?.asymmetricKeyType ?? "unknown";
  const description =
    curve === undefined ? `a key of type ${type.toUpperCase()}` : `an ECDSA key on the curve ${curve}`;
  if (key?.asymmetricKeyType === "ec" && key.export({ type: "spki", format: "der" }).includes(EXPLICIT_CURVE_OID))
    return {
      cause: "has an ECDSA key with explicit curve parameters, which browsers reject: TLS requires a named curve",
      isUnusable: true,
    };
  if (WIDELY_SUPPORTED_KEY_TYPES.includes(type)) return undefined;
  return NON_BROWSER_KEY_TYPES.includes(type)
    ? { cause: `has ${description}, which curl supports, but browsers such as Chrome do not`, isUnusable: false }
    : { cause: `has ${description}, with which common TLS clients cannot complete a handshake`, isUnusable: true };
}

/** Returns the certificate's public key, or undefined if Node's OpenSSL does not support its algorithm. */
function readPublicKey(certificate: X509Certificate): KeyObject | undefined {
  try {
    return certificate.publicKey;
  } catch {
    return undefined;
  }
}
