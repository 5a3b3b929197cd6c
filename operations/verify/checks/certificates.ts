import { createPrivateKey, type X509Certificate } from "node:crypto";
import { RENEW_BEFORE } from "../../../core/plan/lint/certificates";
import { certificatesOf, day, endOf, faultsOf, missingIssuer } from "../../../core/plan/lint/chain";
import type { Finding } from "../finding";
import type { DeployedMachine } from "../../../clients/pulumi/deployed";
import type { PushedFile } from "../../../clients/pulumi/pushedFiles";

/** Days before the end from which a certificate is a drift: {@link RENEW_BEFORE} leaves two weeks to act, this one to hurry. */
const FAIL_DAYS = 7;

const DAY = 86_400_000;

/** haproxy's PEM files: certificate, chain, private key. */
export function certificateFiles(machines: readonly DeployedMachine[]): PushedFile[] {
  const files = machines.flatMap(({ files: all }) => all.filter(({ path }) => /^\/etc\/haproxy\/certs\//.test(path)));
  return [...new Map(files.map((file) => [file.path, file])).values()];
}

/** The days on which those that can be read end, by their names in the stack file. */
export function endsOf(machines: readonly DeployedMachine[]): Record<string, string> {
  return Object.fromEntries(
    certificateFiles(machines).flatMap((file): [string, string][] => {
      const chain = readable(file);
      return chain ? [[nameOf(file), day(endOf(chain))]] : [];
    }),
  );
}

/** Of what was deployed: the key fits, clients take it, and there is time left. */
export function checkCertificates(machines: readonly DeployedMachine[], now: Date): Finding[] {
  return certificateFiles(machines).flatMap((file) => checkCertificate(file, now));
}

function checkCertificate(file: PushedFile, now: Date): Finding[] {
  const finding = (severity: Finding["severity"], expected: string, found: string, mend?: string): Finding => ({
    check: "certificates",
    where: "stack",
    what: nameOf(file),
    severity,
    expected,
    found,
    mend: mend ?? 'put a new one into the stack file, then pulumi up (docs/recover.md: "A certificate has expired")',
  });
  const chain = readable(file);
  if (!chain) return [finding("drift", "a certificate and its private key", "can't be read")];
  const findings = fits(chain[0]!, file.text)
    ? []
    : [finding("drift", "the certificate's own private key", "the key of another one")];
  const faults = [...faultsOf(chain, now)];
  for (const { cause, grave } of faults)
    findings.push(finding(grave ? "drift" : "warning", "a certificate that clients take", cause));
  const days = Math.floor((endOf(chain) - now.getTime()) / DAY);
  if (days >= 0 && days < RENEW_BEFORE) {
    const found = `expires on ${day(endOf(chain))}, in ${days} days`;
    findings.push(finding(days < FAIL_DAYS ? "drift" : "warning", `${RENEW_BEFORE} days left and more`, found));
  }
  const missing = faults.length === 0 && missingIssuer(chain);
  if (missing) findings.push(finding("warning", "a whole chain", missing.cause, missing.mend));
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
