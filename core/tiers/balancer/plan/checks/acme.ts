import type { OsRelease } from "../../../../hosts/hosts.ts";
import type { Problem } from "../../../../config/problems.ts";
import type { Spec } from "../../../../config/spec.ts";
import type { Plan } from "../../../../plan/plan.ts";

/** These releases lack version 4 of the ACME client lego, or an haproxy that can answer HTTP-01 challenges. */
const RELEASES_WITHOUT_ACME: readonly OsRelease[] = ["ubuntu-16.04", "ubuntu-18.04", "ubuntu-20.04", "debian-11"];

/** Checks that the load balancers can run the ACME client, and that the CA can reach them on port 80. */
export function* checkAcmeRequirements(spec: Spec, { loadBalancers }: Plan): Iterable<Problem> {
  const services = spec.services.filter((service) => service.kind === "http");
  const vipsWithPort80 = services.filter(({ http }) => http === 80).flatMap(({ vips }) => vips);
  const outdated = loadBalancers.find(({ release }) => RELEASES_WITHOUT_ACME.includes(release));
  for (const { name } of spec.acmeCertificates ?? []) {
    const path = `certificates.${name}.acme`;
    const closedVip = services
      .filter(({ https }) => https?.certificate === name)
      .flatMap(({ vips }) => vips)
      .find((vip) => !vipsWithPort80.includes(vip));
    if (closedVip !== undefined || vipsWithPort80.length === 0)
      yield {
        path,
        cause: `the CA validates domains on port 80, but no service has \`http: 80\`${closedVip === undefined ? "" : ` on the VIP ${closedVip}`}`,
        hint: "add `http: 80` to the service that uses the certificate",
      };
    if (outdated)
      yield {
        path,
        cause: `needs Debian 12, Ubuntu 22.04 or newer, but ${outdated.hostname} runs ${outdated.release}`,
        hint: "upgrade the host, or set `certificate` and `privateKey` instead",
      };
  }
}
