import type { Problem } from "../../../config/problems.ts";
import { hasKey, type PartialStackFile, sortedEntries } from "../../../config/schema/draft.ts";
import { reportMissingOrWrongType, setSecretHint } from "../../../config/schema/issues.ts";
import { formatKeyPath } from "../../../config/schema/messages.ts";
import { createPrivateKey, X509Certificate, type KeyObject } from "node:crypto";
import { EncryptedSecret } from "../../../base/encrypted.ts";
import { type PemBlock, splitPemBlocks, normalizePem } from "../../../config/pem.ts";

const MAX_ACME_DOMAINS = 100;

/** Checks that each certificate has either its PEM text and private key, or `acme` settings. */
export function* checkCertificateSources(draft: PartialStackFile): Generator<Problem> {
  for (const [name, entry] of sortedEntries(draft.certificates)) {
    if (!entry) continue;
    const usesAcme = hasKey(entry, "acme");
    for (const key of ["certificate", "privateKey"] as const) {
      const path = ["certificates", name, key];
      if (!usesAcme && !hasKey(entry, key)) yield reportMissingOrWrongType(path, draft).problem;
      if (usesAcme && hasKey(entry, key))
        yield {
          path: formatKeyPath(path),
          cause: "cannot be combined with `acme`",
          hint: "remove it; the load balancers keep serving a deployed certificate until the CA has issued the new one",
        };
    }
    const count = entry.acme?.domains?.length;
    if (count !== undefined && (count === 0 || count > MAX_ACME_DOMAINS))
      yield {
        path: formatKeyPath(["certificates", name, "acme", "domains"]),
        cause: `has ${count} names`,
        hint: `list 1 to ${MAX_ACME_DOMAINS} DNS names, for example \`[www.example.com]\``,
      };
  }
}

/**
 * Validates the certificates and their keys. Messages must not include a value, or OpenSSL's error text, which can quote
 * its input.
 */
export function* checkCertificateKeyPairs(draft: PartialStackFile): Generator<Problem> {
  for (const [name, pair] of sortedEntries(draft.certificates)) {
    if (!pair) continue;
    const path = ["certificates", name];
    const certificate = yield* readCertificateChain(formatKeyPath([...path, "certificate"]), pair.certificate);
    const key = yield* readCertificateKey([...path, "privateKey"], pair.privateKey);
    if (certificate && key && !certificate.checkPrivateKey(key)) {
      yield {
        path: formatKeyPath([...path, "privateKey"]),
        cause: "does not match the first certificate in `certificate`",
        hint: "set the private key that the certificate was issued for, and put the server certificate before its chain",
      };
    }
  }
}

/** Parses a certificate chain and returns its first certificate, which is the server certificate. */
export function* readCertificateChain(
  path: string,
  text: string | undefined,
): Generator<Problem, X509Certificate | undefined> {
  if (text === undefined) return undefined;
  if (text.includes("PRIVATE KEY-----")) {
    yield {
      path,
      cause: "contains a private key, but certificates are not secret and appear in plans and logs",
      hint: "keep only certificates here and set the key as the secret `privateKey`; treat this key as compromised",
    };
    return undefined;
  }
  if (!text.trimStart().startsWith("-----BEGIN CERTIFICATE-----")) {
    yield {
      path,
      cause: "does not begin with -----BEGIN CERTIFICATE-----",
      hint: "write `certificate: |`, followed by the indented PEM text on the next lines",
    };
    return undefined;
  }
  const chain: (X509Certificate | undefined)[] = [];
  for (const [index, block] of splitPemBlocks(normalizePem(text)).entries()) {
    const certificate = block.fault === undefined && isCertificate(block) ? parseCertificate(block.pem) : undefined;
    chain.push(certificate);
    if (certificate) continue;
    yield {
      path,
      cause: `block ${index + 1} ${describeBlockError(block)}`,
      hint: "copy the complete PEM text again, from -----BEGIN to -----END, and check it with `openssl x509 -noout -text`",
    };
  }
  return chain[0];
}

function isCertificate({ label }: { label: string }): boolean {
  return label === "CERTIFICATE";
}

function describeBlockError(block: PemBlock): string {
  if (block.fault !== undefined) return block.fault;
  return isCertificate(block) ? "is not a valid certificate" : `is a ${block.label}, not a CERTIFICATE`;
}

function parseCertificate(pem: string): X509Certificate | undefined {
  try {
    return new X509Certificate(pem);
  } catch {
    return undefined;
  }
}

function* readCertificateKey(
  path: string[],
  text: string | EncryptedSecret | undefined,
): Generator<Problem, KeyObject | undefined> {
  if (text === undefined || text instanceof EncryptedSecret) return undefined;
  if (text.includes("ENCRYPTED PRIVATE KEY") || text.includes("Proc-Type: 4,ENCRYPTED")) {
    yield {
      path: formatKeyPath(path),
      cause: "is protected by a passphrase, which the load balancers don't have",
      hint: "remove the passphrase with `openssl pkey`, and set the result with `pulumi config set --secret`",
    };
    return undefined;
  }
  try {
    return createPrivateKey(normalizePem(text));
  } catch {
    yield { path: formatKeyPath(path), cause: "is not a private key in PEM format", hint: setSecretHint(path) };
    return undefined;
  }
}
