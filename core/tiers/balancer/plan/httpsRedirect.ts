import type { HttpService, Spec } from "../../../config/spec.ts";
import { findAcmeDomains } from "./acme.ts";
import { parseCertificates } from "./certificateChain.ts";

/**
 * The redirect of a service that doesn't set `redirect`. It applies only to host names for which clients accept the
 * service's certificate, because any other client would be sent to an error page.
 */
export interface DefaultHttpsRedirect {
  port: number;
  /** The certificate's names. `*.` stands for one label. */
  names: string[];
  /** For an ACME certificate, the file with the names of the one that is loaded; see acme-store.sh. */
  namesFile?: string;
}

export function planDefaultHttpsRedirect(
  spec: Spec,
  { redirect, https }: HttpService,
): DefaultHttpsRedirect | undefined {
  if (redirect !== undefined || !https) return undefined;
  const { port, certificate: name } = https;
  const domains = findAcmeDomains(spec, name);
  if (domains) return { port, names: domains, namesFile: `/var/lib/ha-cluster/acme/${name}/names` };
  const [certificate] = parseCertificates(spec.certificates.find((each) => each.name === name)!.certificate);
  if (!certificate || certificate.issuer === certificate.subject) return undefined;
  const names = certificate.subjectAltName?.toLowerCase().match(/(?<=(^|, )(dns|ip address):)[\w*.-]+(?=,|$)/g);
  return names ? { port, names } : undefined;
}

/** Whether one of a certificate's names is valid for this host. */
export function certificateCoversHost(names: readonly string[], host: string): boolean {
  return names.includes(host) || names.includes(host.replace(/^[^.]+/, "*"));
}
