import type { Standing } from "../../config/slots";
import type { Problem } from "../../config/problems";
import type { Spec } from "../../config/spec";
import type { Plan } from "../plan";
import { AGAIN, certificatesOf, day, digestOf, endOf, faultsOf, missingIssuer } from "./chain";
import { checkKeyType, KEY_TYPE_FIX } from "./checkKeyType";
import { contradiction } from "./report";

const DAY = 24 * 60 * 60 * 1000;

/** Days before its end from which a certificate is pointed out; Let's Encrypt's clients renew 30 days before. */
export const RENEW_BEFORE = 21;

type Known = Pick<Standing, "certificates">;

/** Every certificate that a service shows can be accepted by a browser at the moment `now`, unless it runs already. */
export function* checkCertificates(spec: Spec, planned: Plan, now: Date, known: Known): Iterable<Problem> {
  const delivered = new Map(planned.certificates.map(({ name, certificate }) => [name, certificate]));
  const given = new Map(spec.certificates.map(({ name, certificate }) => [name, certificate]));
  for (const [name, services] of shown(spec)) {
    if (delivered.has(name) && delivered.get(name) === given.get(name)) continue;
    yield contradiction(
      `${services[0]!}.certificate`,
      `the certificate ${name} goes to no load balancer`,
      "core/plan/plan.ts",
    );
  }
  for (const { path, certificate } of used(spec, planned)) {
    const keyProblem = checkKeyType(certificatesOf(certificate)[0]!);
    // Refused without the deployed state too: clients cannot connect, so no working service depends on such a key.
    if (keyProblem?.isUnusable && !known.certificates?.includes(digestOf(certificate)))
      yield { path, cause: keyProblem.cause, mend: KEY_TYPE_FIX };
    if (mayRun(certificate, known)) continue;
    for (const { cause, mend } of faultsOf(certificatesOf(certificate), now)) yield { path, cause, mend };
  }
}

/** Certificates that end soon or lack an issuer, and what is wrong with those that run: without them, nothing else could be mended. */
export function* warnCertificates(spec: Spec, planned: Plan, now: Date, known: Known): Iterable<Problem> {
  for (const { path, certificate } of used(spec, planned)) {
    const chain = certificatesOf(certificate);
    const faults = mayRun(certificate, known) ? [...faultsOf(chain, now)] : [];
    for (const { cause, mend } of faults) yield { path, cause, mend };
    const keyProblem = checkKeyType(chain[0]!);
    if (keyProblem) yield { path, cause: keyProblem.cause, mend: KEY_TYPE_FIX };
    const end = endOf(chain);
    const days = Math.floor((end - now.getTime()) / DAY);
    if (days >= 0 && days < RENEW_BEFORE)
      yield { path, cause: `expires on ${day(end)}, in ${days} days`, mend: `renew it now: ${AGAIN}` };
    const missing = faults.length === 0 && missingIssuer(chain);
    if (missing) yield { path, ...missing };
  }
  for (const service of spec.services) {
    if (service.kind !== "http" || !service.https) continue;
    const { certificate: name } = service.https;
    const [first] = certificatesOf(spec.certificates.find((each) => each.name === name)?.certificate ?? "");
    const foreign = service.hosts.filter((host) => first && !first.checkHost(host.replace("*", "any-other-name")));
    if (foreign.length === 0) continue;
    yield {
      path: `services.${service.name}.hosts`,
      cause: `the certificate \`${name}\` is not for ${foreign.join(", ")}: browsers refuse it there`,
      mend: "get one that names them, or make a service of its own for them, with a certificate of its own",
    };
  }
}

function mayRun(certificate: string, { certificates }: Known): boolean {
  return certificates === undefined || certificates.includes(digestOf(certificate));
}

/** The services of each certificate; one that none uses is kept for later, and may be as it likes. */
function shown(spec: Spec): Map<string, string[]> {
  const services = new Map<string, string[]>();
  for (const service of spec.services) {
    if (service.kind !== "http" || !service.https) continue;
    const { certificate } = service.https;
    services.set(certificate, [...(services.get(certificate) ?? []), `services.${service.name}`]);
  }
  return services;
}

function used(spec: Spec, planned: Plan): { path: string; certificate: string }[] {
  const names = shown(spec);
  return planned.certificates
    .filter(({ name }) => names.has(name))
    .map(({ name, certificate }) => ({ path: `certificates.${name}.certificate`, certificate }));
}
