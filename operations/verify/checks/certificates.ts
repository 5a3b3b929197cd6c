import { createPrivateKey, type X509Certificate } from "node:crypto";
import { RENEW_BEFORE } from "../../../core/plan/lint/certificates";
import { certificatesOf, day, endOf, faultsOf, missingIssuer } from "../../../core/plan/lint/chain";
import type { Finding } from "../finding";
import type { DeployedMachine } from "../../../clients/pulumi/deployed";
import type { PushedFile } from "../../../clients/pulumi/pushedFiles";

/**
 * A certificate that expires in fewer days than this counts as drift. The warning starts earlier, at {@link
 * RENEW_BEFORE} days.
 */
const FAIL_DAYS = 7;

const DAY = 86_400_000;

/** Returns HAProxy's PEM files, each with a certificate, its chain and its private key. */
export function certificateFiles(machines: readonly DeployedMachine[]): PushedFile[] {
  const files = machines.flatMap(({ files: all }) => all.filter(({ path }) => /^\/etc\/haproxy\/certs\//.test(path)));
  return [...new Map(files.map((file) => [file.path, file])).values()];
}

/** Returns the expiry date of each readable certificate, keyed by its name in the stack file. */
export function endsOf(machines: readonly DeployedMachine[]): Record<string, string> {
  return Object.fromEntries(
    certificateFiles(machines).flatMap((file): [string, string][] => {
      const chain = readable(file);
      return chain ? [[nameOf(file), day(endOf(chain))]] : [];
    }),
  );
}

/** Checks that each deployed certificate matches its key, is acceptable to clients and does not expire soon. */
export function checkCertificates(machines: readonly DeployedMachine[], now: Date): Finding[] {
  return certificateFiles(machines).flatMap((file) => checkCertificate(file, now));
}

function checkCertificate(file: PushedFile, now: Date): Finding[] {
  const finding = (severity: Finding["severity"], expected: string, found: string, hint?: string): Finding => ({
    check: "certificates",
    where: "stack",
    what: nameOf(file),
    severity,
    expected,
    found,
    mend: hint ?? "put a new certificate into the stack file, then run pulumi up (see docs/recover.md)",
  });
  const chain = readable(file);
  if (!chain) return [finding("drift", "a certificate and its private key", "unreadable")];
  const findings = fits(chain[0]!, file.text)
    ? []
    : [finding("drift", "the certificate's own private key", "the key of a different certificate")];
  const faults = [...faultsOf(chain, now)];
  for (const { cause, grave } of faults)
    findings.push(finding(grave ? "drift" : "warning", "a certificate that clients accept", cause));
  const days = Math.floor((endOf(chain) - now.getTime()) / DAY);
  if (days >= 0 && days < RENEW_BEFORE) {
    const found = `expires on ${day(endOf(chain))}, in ${days} days`;
    findings.push(finding(days < FAIL_DAYS ? "drift" : "warning", `at least ${RENEW_BEFORE} days left`, found));
  }
  const missing = faults.length === 0 && missingIssuer(chain);
  if (missing) findings.push(finding("warning", "a complete chain", missing.cause, missing.mend));
  return findings;
}

function nameOf({ path }: PushedFile): string {
  return path
    .split("/")
    .at(-1)!
    .replace(/\.pem$/, "");
}

function readable({ text }: PushedFile): X509Certificate[] | undefined {
  try {
    const chain = certificatesOf(text);
    return chain.length > 0 ? chain : undefined;
  } catch {
    return undefined;
  }
}

function fits(certificate: X509Certificate, text: string): boolean {
  try {
    return certificate.checkPrivateKey(createPrivateKey(text.slice(text.search(/-----BEGIN [A-Z ]*PRIVATE KEY-----/))));
  } catch {
    return false;
  }
}
