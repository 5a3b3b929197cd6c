import { createPrivateKey, X509Certificate, type KeyObject } from "node:crypto";
import { EncryptedSecret } from "../../base/encrypted.ts";
import { type PemBlock, splitPemBlocks, normalizePem } from "../pem.ts";
import type { Problem } from "../problems.ts";
import { sortedEntries, type PartialStackFile } from "../schema/draft.ts";
import { setSecretHint } from "../schema/issues.ts";
import { formatKeyPath } from "../schema/messages.ts";

const MIN_ROOT_SECRET_LENGTH = 32;
const MIN_DISTINCT_CHARACTERS = 8;

/** The fix to suggest when the stack's `rootSecret` is unusable. */
export const NEW_ROOT_SECRET_HINT =
  "generate a new root secret with `echo v2.$(openssl rand -base64 33) | pulumi config set --secret ha-cluster:rootSecret`";

/**
 * Validates the root secret and the certificates. Messages must not include a value, or OpenSSL's error text, which can
 * quote its input.
 */
export function* checkSecrets(draft: PartialStackFile): Generator<Problem> {
  yield* checkRootSecretStrength(draft.rootSecret);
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

function* checkRootSecretStrength(root: string | EncryptedSecret | undefined): Generator<Problem> {
  if (root === undefined || root instanceof EncryptedSecret) return;
  const path = "rootSecret";
  if (root.length < MIN_ROOT_SECRET_LENGTH) {
    yield {
      path,
      cause: `has ${root.length} characters, but needs at least ${MIN_ROOT_SECRET_LENGTH}, because the stack's other secrets are derived from it`,
      hint: NEW_ROOT_SECRET_HINT,
    };
  } else if (isRepeatedPattern(root) || isCharacterSequence(root) || new Set(root).size < MIN_DISTINCT_CHARACTERS) {
    yield {
      path,
      cause: "is easy to guess: it is a repeated pattern, is a sequence, or has too few distinct characters",
      hint: NEW_ROOT_SECRET_HINT,
    };
  }
}

/** Whether the text repeats a shorter pattern. The last repetition may be incomplete. */
function isRepeatedPattern(text: string): boolean {
  const maxPeriod = Math.floor(text.length / 2);
  return Array.from({ length: maxPeriod }, (_, index) => index + 1).some(
    (period) => text.slice(period) === text.slice(0, -period),
  );
}

/** Whether the text mostly counts up or down, as the alphabet does. */
function isCharacterSequence(text: string): boolean {
  const steps = Array.from(
    { length: text.length - 1 },
    (_, index) => text.charCodeAt(index + 1) - text.charCodeAt(index),
  );
  return steps.filter((step) => Math.abs(step) <= 1).length > steps.length * 0.75;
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
