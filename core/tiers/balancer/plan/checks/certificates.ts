import type { DeployedLayout } from "../../../../config/slots.ts";
import { findAcmeDomains } from "../acme.ts";
import type { Problem } from "../../../../config/problems.ts";
import type { Spec } from "../../../../config/spec.ts";
import type { Plan } from "../../../../plan/plan.ts";
import {
  NEW_CERTIFICATE_HINT,
  parseCertificates,
  formatIsoDate,
  digestPem,
  earliestCertificateExpiry,
  findChainDefects,
  checkMissingIssuer,
} from "../certificateChain.ts";
import { checkKeyType, UNSUPPORTED_KEY_TYPE_HINT } from "./keyType.ts";

const DAY_MS = 24 * 60 * 60 * 1000;

/** A certificate causes a warning this many days before it expires. Let's Encrypt clients renew 30 days before. */
export const CERTIFICATE_EXPIRY_WARNING_DAYS = 21;

type DeployedCertificates = Pick<DeployedLayout, "certificates">;

/**
 * Checks that browsers accept every certificate in use at the time `now`. Deployed certificates only cause warnings.
 */
export function* checkCertificates(
  spec: Spec,
  planned: Plan,
  now: Date,
  deployed: DeployedCertificates,
): Iterable<Problem> {
  for (const { path, certificate } of listCertificatesInUse(spec, planned)) {
    const keyProblem = checkKeyType(parseCertificates(certificate)[0]!);
    // Refuse a certificate key that TLS clients cannot use even if the deployed certificates are unknown: no working
    // service can depend on such a key.
    if (keyProblem?.isUnusable && !deployed.certificates?.includes(digestPem(certificate)))
      yield { path, cause: keyProblem.cause, hint: UNSUPPORTED_KEY_TYPE_HINT };
    if (mayCertificateBeDeployed(certificate, deployed)) continue;
    for (const { cause, hint } of findChainDefects(parseCertificates(certificate), now)) yield { path, cause, hint };
  }
}

/**
 * Warns about certificates that expire soon or lack an issuer, and about defects of deployed certificates. Those
 * defects are not errors, because an error would block every other change to the cluster.
 */
export function* listCertificateWarnings(
  spec: Spec,
  planned: Plan,
  now: Date,
  deployed: DeployedCertificates,
): Iterable<Problem> {
  for (const { path, certificate } of listCertificatesInUse(spec, planned)) {
    const chain = parseCertificates(certificate);
    const faults = mayCertificateBeDeployed(certificate, deployed) ? [...findChainDefects(chain, now)] : [];
    for (const { cause, hint } of faults) yield { path, cause, hint };
    const keyProblem = checkKeyType(chain[0]!);
    if (keyProblem) yield { path, cause: keyProblem.cause, hint: UNSUPPORTED_KEY_TYPE_HINT };
    const expiry = earliestCertificateExpiry(chain);
    const days = Math.floor((expiry - now.getTime()) / DAY_MS);
    if (days >= 0 && days < CERTIFICATE_EXPIRY_WARNING_DAYS)
      yield {
        path,
        cause: `expires on ${formatIsoDate(expiry)}, in ${days} days`,
        hint: `renew it now: ${NEW_CERTIFICATE_HINT}`,
      };
    const missing = faults.length === 0 && checkMissingIssuer(chain);
    if (missing) yield { path, ...missing };
  }
  for (const service of spec.services) {
    if (service.kind !== "http" || !service.https) continue;
    const { certificate: name } = service.https;
    const [first] = parseCertificates(spec.certificates.find((each) => each.name === name)?.certificate ?? "");
    const acmeDomains = findAcmeDomains(spec, name);
    const uncoveredHosts = service.hosts.filter((host) =>
      acmeDomains ? !acmeDomains.includes(host) : first && !first.checkHost(host.replace("*", "any-other-name")),
    );
    if (uncoveredHosts.length === 0) continue;
    yield {
      path: `services.${service.name}.hosts`,
      cause: `the certificate \`${name}\` is not valid for ${uncoveredHosts.join(", ")}, so browsers reject it`,
      hint: "get a certificate that covers these hosts, or move them to a separate service with its own certificate",
    };
  }
}

function mayCertificateBeDeployed(certificate: string, { certificates }: DeployedCertificates): boolean {
  return certificates === undefined || certificates.includes(digestPem(certificate));
}

/** Lists the certificates that a service uses. The others are not checked. */
function listCertificatesInUse({ services }: Spec, planned: Plan): { path: string; certificate: string }[] {
  return planned.certificates
    .filter(({ name }) => services.some((service) => service.kind === "http" && service.https?.certificate === name))
    .map(({ name, certificate }) => ({ path: `certificates.${name}.certificate`, certificate }));
}
