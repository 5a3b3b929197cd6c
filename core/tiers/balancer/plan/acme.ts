import type { Spec } from "../../../config/spec.ts";

/** The TCP port on which a load balancer shares its ACME certificates with the other load balancers. */
export const ACME_SHARE_PORT = 8409;

/** Lists the names of the certificates from the stack file and of those ordered with ACME. */
export function listCertificateNames({
  certificates,
  acmeCertificates = [],
}: Pick<Spec, "certificates" | "acmeCertificates">): string[] {
  return [...certificates, ...acmeCertificates].map(({ name }) => name);
}

/** Returns the DNS names of an ACME certificate, or undefined for any other certificate. */
export function findAcmeDomains(
  { acmeCertificates }: Pick<Spec, "acmeCertificates">,
  name: string | undefined,
): string[] | undefined {
  return acmeCertificates?.find((each) => each.name === name)?.domains;
}
