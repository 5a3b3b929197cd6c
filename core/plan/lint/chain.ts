import { createHash, X509Certificate } from "node:crypto";
import { createSecureContext, rootCertificates } from "node:tls";
import type { Problem } from "../../config/problems";

/** What is wrong with a certificate and those after it, whatever it is for. */
export interface Fault extends Omit<Problem, "path"> {
  /** Whether it keeps clients of every kind away. */
  grave?: true;
}

/** RFC 5280 section 4.2.1.12; Node's `keyUsage` lists these. */
const SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
const ANY_PURPOSE = "2.5.29.37.0";

/** Debian's, and what browsers ask for: keys and signatures that take 2^112 tries (SSL_CTX_set_security_level(3)). */
const LEVEL = "DEFAULT@SECLEVEL=2";

export const AGAIN = "get one from your certificate authority, and set it and its key as docs/configuration.md says";

/** The certificates of a PEM text, which may have a key as well. */
export function certificatesOf(pem: string): X509Certificate[] {
  const found = pem.match(/-----BEGIN CERTIFICATE-----[\s\S]*?-----END CERTIFICATE-----/g) ?? [];
  return found.map((each) => new X509Certificate(each));
}

/** By which a text of certificates is known again. */
export function digestOf(pem: string): string {
  return createHash("sha256").update(pem).digest("hex");
}

/** Why clients refuse it at the moment `now`, or load balancers. */
export function* faultsOf(chain: readonly X509Certificate[], now: Date): Generator<Fault> {
  const broken = chain.findIndex((each, index) => index + 1 < chain.length && !issued(chain[index + 1]!, each));
  if (broken >= 0) {
    yield {
      cause: `block ${broken + 2} (${subject(chain[broken + 1]!)}) did not issue block ${broken + 1} (${subject(chain[broken]!)}), so clients can't follow the chain`,
      mend: "put the server's own certificate first, and after each certificate the one that issued it",
      grave: true,
    };
    // What the first block lacks is not worth a word as long as it may be the wrong one.
    return;
  }
  yield* namesOf(chain[0]!);
  for (const [index, each] of chain.entries()) {
    const which = index === 0 ? "" : `block ${index + 1} (${subject(each)}) `;
    yield* datesOf(each, which, now);
    const weakness = weaknessOf(each);
    if (weakness === undefined) continue;
    yield {
      cause: `${which}${weakness}: browsers refuse it, and so does Debian's OpenSSL`,
      mend: `get one with a key of ECDSA P-256 or RSA 2048, signed with SHA-256: ${AGAIN}`,
    };
  }
}

/**
 * That the last certificate's issuer is neither there nor known to everybody. Nobody can tell a chain that was cut short from one of an
 * authority of the customer's own, whose clients know it.
 *
 * @param roots that clients have
 */
export function missingIssuer(
  chain: readonly X509Certificate[],
  roots: readonly string[] = rootCertificates,
): Omit<Problem, "path"> | undefined {
  const last = chain.at(-1)!;
  if (issued(last, last) || roots.some((root) => issued(new X509Certificate(root), last))) return undefined;
  const url = /CA Issuers - URI:(\S+)/.exec(last.infoAccess ?? "")?.[1];
  return {
    cause: `ends with block ${chain.length} (${subject(last)}), and whoever issued it (${lastLine(last.issuer)}) is not there: browsers often find it by themselves, curl, phones and other servers don't`,
    mend: `write the issuer's certificate after it${url === undefined ? "" : `, from ${url} (\`openssl x509 -inform der\` makes PEM of it)`}; of an authority of your own, its root`,
  };
}

/** When the first of a chain ends, in milliseconds since 1970. */
export function endOf(chain: readonly X509Certificate[]): number {
  return Math.min(...chain.map((each) => Date.parse(each.validTo)));
}

function issued(issuer: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

function* namesOf(certificate: X509Certificate): Generator<Fault> {
  if (!/\b(DNS|IP Address):/.test(certificate.subjectAltName ?? "")) {
    yield {
      cause:
        "names no host: it has no DNS name or address as subjectAltName, and browsers ignore the common name (RFC 9525)",
      mend: `get one for the service's names: ${AGAIN}`,
    };
  }
  // Without the extension it is good for any purpose; the types of Node do not know that it may be absent.
  const purposes = certificate.keyUsage as string[] | undefined;
  if (purposes && !purposes.includes(SERVER_AUTH) && !purposes.includes(ANY_PURPOSE)) {
    yield {
      cause: "is not meant for servers: its extended key usage lacks serverAuth, so clients refuse it",
      mend: `get one for a server: ${AGAIN}`,
    };
  }
}

function* datesOf(certificate: X509Certificate, which: string, now: Date): Generator<Fault> {
  const [from, to] = [Date.parse(certificate.validFrom), Date.parse(certificate.validTo)];
  if (to < now.getTime()) {
    yield { cause: `${which}expired on ${day(to)}`, mend: `renew it: ${AGAIN}`, grave: true };
  } else if (from > now.getTime()) {
    yield {
      cause: `${which}is not valid before ${new Date(from).toISOString()}, and now it is ${now.toISOString()}`,
      mend: "set this machine's clock, or wait with this certificate and set the one before it again",
      grave: true,
    };
  }
}

/** In the words of OpenSSL, which loads it as haproxy does. A root's own signature means nothing, and is not looked at. */
function weaknessOf(certificate: X509Certificate): string | undefined {
  try {
    createSecureContext({ cert: certificate.toString(), ciphers: LEVEL });
    return undefined;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ERR_SSL_EE_KEY_TOO_SMALL") return "has a key that is too short";
    if (code === "ERR_SSL_CA_MD_TOO_WEAK") return "is signed with SHA-1 or something weaker";
    return `can't be used (${code ?? "unknown"})`;
  }
}

function subject(certificate: X509Certificate): string {
  return lastLine(certificate.subject);
}

function lastLine(name: string): string {
  return name.split("\n").at(-1)!;
}

export function day(moment: number): string {
  return new Date(moment).toISOString().slice(0, 10);
}
