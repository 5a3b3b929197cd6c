import { hash, X509Certificate } from "node:crypto";
import { rootCertificates } from "node:tls";
import type { Problem } from "../../../config/problems.ts";

/** A defect of a certificate chain that does not depend on the service that uses it. */
export interface CertificateDefect extends Omit<Problem, "path"> {
  /** Whether every kind of TLS client rejects the certificate chain. */
  isFatal?: true;
}

/** Extended key usage OIDs (RFC 5280 section 4.2.1.12), as Node's `X509Certificate.keyUsage` lists them. */
const SERVER_AUTH_OID = "1.3.6.1.5.5.7.3.1";
const ANY_KEY_USAGE_OID = "2.5.29.37.0";

/**
 * OpenSSL security level 2, which Debian and browsers require: 112 bits of security (SSL_CTX_set_security_level(3)).
 */
const MIN_KEY_BITS = { modulus: 2048, curve: 224 };

export const NEW_CERTIFICATE_HINT =
  "request it from your certificate authority, and set the certificate and its key as described in docs/load-balancing.md";

/** Parses the certificates in a PEM text, and ignores any private key. */
export function parseCertificates(pem: string): X509Certificate[] {
  const found = pem.match(/-----BEGIN CERTIFICATE-----[\s\S]*?-----END CERTIFICATE-----/g) ?? [];
  return found.map((each) => new X509Certificate(each));
}

/** The SHA-256 digest by which a PEM certificate is recognized as already deployed. */
export function digestPem(pem: string): string {
  return hash("sha256", pem);
}

/** Lists the reasons why clients or load balancers reject the chain at the time `now`. */
export function* findChainDefects(chain: readonly X509Certificate[], now: Date): Generator<CertificateDefect> {
  const brokenIndex = chain.findIndex(
    (each, index) => index + 1 < chain.length && !isIssuerOf(chain[index + 1]!, each),
  );
  if (brokenIndex >= 0) {
    yield {
      cause: `block ${brokenIndex + 2} (${shortCertificateSubject(chain[brokenIndex + 1]!)}) did not issue block ${brokenIndex + 1} (${shortCertificateSubject(chain[brokenIndex]!)}), so clients cannot verify the chain`,
      hint: "put the server certificate first, and follow each certificate with its issuer",
      isFatal: true,
    };
    // In a misordered chain, the first PEM block may not be the server certificate, so further checks would be
    // misleading.
    return;
  }
  yield* checkNamesAndKeyUsage(chain[0]!);
  for (const [index, each] of chain.entries()) {
    const blockLabel = index === 0 ? "" : `block ${index + 1} (${shortCertificateSubject(each)}) `;
    yield* checkValidityPeriod(each, blockLabel, now);
    const weakness = findCertificateWeakness(each);
    if (weakness === undefined) continue;
    yield {
      cause: `${blockLabel}${weakness}, so browsers and Debian's OpenSSL reject it`,
      hint: `get a certificate with an ECDSA P-256 or RSA 2048 key, signed with SHA-256: ${NEW_CERTIFICATE_HINT}`,
    };
  }
}

/**
 * Reports a chain whose last issuer is neither included nor a well-known root. This can only be a warning: an
 * incomplete chain looks the same as one from a private CA that the clients trust.
 *
 * @param roots the root certificates that clients trust
 */
export function checkMissingIssuer(
  chain: readonly X509Certificate[],
  roots: readonly string[] = rootCertificates,
): Omit<Problem, "path"> | undefined {
  const last = chain.at(-1)!;
  if (isIssuerOf(last, last) || roots.some((root) => isIssuerOf(new X509Certificate(root), last))) return undefined;
  const url = /CA Issuers - URI:(\S+)/.exec(last.infoAccess ?? "")?.[1];
  return {
    cause: `ends with block ${chain.length} (${shortCertificateSubject(last)}), whose issuer (${lastLine(last.issuer)}) is missing: browsers often download a missing issuer, but curl, phones and other servers do not`,
    hint: `append the issuer's certificate${url === undefined ? "" : ` from ${url} (\`openssl x509 -inform der\` converts it to PEM)`}; for a private CA, append its root certificate`,
  };
}

/** The earliest expiry time in the chain, in milliseconds since 1970. */
export function earliestCertificateExpiry(chain: readonly X509Certificate[]): number {
  return Math.min(...chain.map((each) => Date.parse(each.validTo)));
}

function isIssuerOf(issuer: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

function* checkNamesAndKeyUsage(certificate: X509Certificate): Generator<CertificateDefect> {
  if (!/\b(DNS|IP Address):/.test(certificate.subjectAltName ?? "")) {
    yield {
      cause: "has no DNS name or IP address in subjectAltName, and browsers ignore the common name (RFC 9525)",
      hint: `get a certificate for the service's host names: ${NEW_CERTIFICATE_HINT}`,
    };
  }
  // A certificate without the extension is valid for any purpose. Node's types omit that it can be undefined.
  const purposes = certificate.keyUsage as string[] | undefined;
  if (purposes && !purposes.includes(SERVER_AUTH_OID) && !purposes.includes(ANY_KEY_USAGE_OID)) {
    yield {
      cause: "is not a server certificate: its extended key usage lacks serverAuth, so clients reject it",
      hint: `get a server certificate: ${NEW_CERTIFICATE_HINT}`,
    };
  }
}

function* checkValidityPeriod(
  certificate: X509Certificate,
  blockLabel: string,
  now: Date,
): Generator<CertificateDefect> {
  const [from, to] = [Date.parse(certificate.validFrom), Date.parse(certificate.validTo)];
  if (to < now.getTime()) {
    yield {
      cause: `${blockLabel}expired on ${formatIsoDate(to)}`,
      hint: `renew it: ${NEW_CERTIFICATE_HINT}`,
      isFatal: true,
    };
  } else if (from > now.getTime()) {
    yield {
      cause: `${blockLabel}is not valid before ${new Date(from).toISOString()}, and the current time is ${now.toISOString()}`,
      hint: "correct this machine's clock, or keep the previous certificate until this one is valid",
      isFatal: true,
    };
  }
}

/** Explains why haproxy's OpenSSL would refuse to load the certificate. OpenSSL ignores a root's own signature. */
function findCertificateWeakness(certificate: X509Certificate): string | undefined {
  const { bits = Infinity } = certificate.toLegacyObject();
  const minimum = certificate.publicKey.asymmetricKeyType === "ec" ? MIN_KEY_BITS.curve : MIN_KEY_BITS.modulus;
  if (bits < minimum) return "has a key that is too short";
  const hasWeakHash = /md[245]|sha1(?!\d)/i.test(certificate.signatureAlgorithm ?? "");
  return hasWeakHash && !isIssuerOf(certificate, certificate) ? "is signed with SHA-1 or a weaker hash" : undefined;
}

function shortCertificateSubject(certificate: X509Certificate): string {
  return lastLine(certificate.subject);
}

function lastLine(name: string): string {
  return name.split("\n").at(-1)!;
}

export function formatIsoDate(timestamp: number): string {
  return new Date(timestamp).toISOString().slice(0, 10);
}
