import { createPrivateKey, type X509Certificate } from "node:crypto";
import { CERTIFICATE_EXPIRY_WARNING_DAYS } from "../../../core/tiers/balancer/plan/checks/certificates.ts";
import {
  parseCertificates,
  formatIsoDate,
  earliestCertificateExpiry,
  findChainDefects,
  checkMissingIssuer,
} from "../../../core/tiers/balancer/plan/certificateChain.ts";
import type { Finding } from "../finding.ts";
import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import type { PushedFile } from "../../../core/state/pushedFiles.ts";
import { getAcmeExpiries } from "./acme.ts";
import type { InspectedServer } from "./vrrp.ts";

/**
 * A certificate that expires in fewer days than this fails `ha-cluster verify`. The warning starts earlier, at {@link
 * CERTIFICATE_EXPIRY_WARNING_DAYS} days.
 */
const EXPIRY_FAILURE_DAYS = 7;

const DAY_MS = 86_400_000;

/** Returns HAProxy's PEM files, each with a certificate, its chain and its private key. */
export function listCertificateFiles(machines: readonly DeployedMachine[]): PushedFile[] {
  const files = machines.flatMap(({ files: all }) => all.filter(({ path }) => /^\/etc\/haproxy\/certs\//.test(path)));
  // The operator's own files in that folder may also be CA certificates or separate keys.
  const withKeys = files.filter(
    ({ part, hasSecrets, text }) => part === "secrets" || (hasSecrets && text.includes("BEGIN CERTIFICATE")),
  );
  return [...new Map(withKeys.map((file) => [file.path, file])).values()];
}

/** Returns the expiry date of each readable certificate, keyed by its name in the stack file. */
export function getCertificateExpiries(
  machines: readonly DeployedMachine[],
  inspections: readonly InspectedServer[],
): Record<string, string> {
  const pushed = Object.fromEntries(
    listCertificateFiles(machines).flatMap((file): [string, string][] => {
      const chain = tryParseChain(file);
      return chain ? [[getCertificateName(file), formatIsoDate(earliestCertificateExpiry(chain))]] : [];
    }),
  );
  return { ...pushed, ...getAcmeExpiries(inspections) };
}

/** Checks that each deployed certificate matches its key, is acceptable to clients and does not expire soon. */
export function checkCertificates(machines: readonly DeployedMachine[], now: Date): Finding[] {
  return listCertificateFiles(machines).flatMap((file) => checkCertificate(file, now));
}

function checkCertificate(file: PushedFile, now: Date): Finding[] {
  const finding = (severity: Finding["severity"], expected: string, found: string, hint?: string): Finding => ({
    check: "certificates",
    where: "stack",
    what: getCertificateName(file),
    severity,
    expected,
    found,
    hint: hint ?? "put a new certificate into the stack file, then run pulumi up (see docs/load-balancing.md)",
  });
  const chain = tryParseChain(file);
  if (!chain) return [finding("drift", "a certificate and its private key", "unreadable")];
  const findings = matchesPrivateKey(chain[0]!, file.text)
    ? []
    : [finding("drift", "the certificate's own private key", "the key of a different certificate")];
  const faults = [...findChainDefects(chain, now)];
  for (const { cause, isFatal } of faults)
    findings.push(finding(isFatal ? "drift" : "warning", "a certificate that clients accept", cause));
  const days = Math.floor((earliestCertificateExpiry(chain) - now.getTime()) / DAY_MS);
  if (days >= 0 && days < CERTIFICATE_EXPIRY_WARNING_DAYS) {
    const found = `expires on ${formatIsoDate(earliestCertificateExpiry(chain))}, in ${days} days`;
    findings.push(
      finding(
        days < EXPIRY_FAILURE_DAYS ? "drift" : "warning",
        `at least ${CERTIFICATE_EXPIRY_WARNING_DAYS} days left`,
        found,
      ),
    );
  }
  const missing = faults.length === 0 && checkMissingIssuer(chain);
  if (missing) findings.push(finding("warning", "a complete chain", missing.cause, missing.hint));
  return findings;
}

function getCertificateName({ path }: PushedFile): string {
  return path
    .split("/")
    .at(-1)!
    .replace(/\.pem$/, "");
}

function tryParseChain({ text }: PushedFile): X509Certificate[] | undefined {
  try {
    const chain = parseCertificates(text);
    return chain.length > 0 ? chain : undefined;
  } catch {
    return undefined;
  }
}

function matchesPrivateKey(certificate: X509Certificate, text: string): boolean {
  try {
    return certificate.checkPrivateKey(createPrivateKey(text.slice(text.search(/-----BEGIN [A-Z ]*PRIVATE KEY-----/))));
  } catch {
    return false;
  }
}
