import type { Spec } from "../../../config/spec.ts";

/** Lists the IPv4 VIPs that have a service. Application servers, which have no IPv6, reach the cluster's URLs there. */
export function listServedIpv4Vips({ vips, services }: Pick<Spec, "vips" | "services">): string[] {
  return vips
    .filter(({ name }) => services.some((service) => service.vips.includes(name)))
    .flatMap(({ ipv4 }) => ipv4 ?? []);
}
