import type { Spec } from "../../../config/spec.ts";
import { planHttpCheck } from "./health.ts";

/** Covers a site's aliases, which may only redirect, without requesting every tenant of a large service. */
const MAX_HOSTS_PER_SERVICE = 5;

/** Lists the URLs that a release must not break: those of the group's services that have the default health check. */
export function planPageUrls(spec: Spec, group: string): string[] {
  const urls = spec.services.flatMap((service) => {
    if (service.servers !== group || service.kind !== "http" || service.tcpCheck !== undefined) return [];
    const check = planHttpCheck(spec, service);
    if (check.accepts !== "default") return [];
    const named = service.hosts.filter((host) => !host.startsWith("*")).slice(0, MAX_HOSTS_PER_SERVICE);
    const paths = service.paths.length > 0 ? service.paths : ["/"];
    return (named.length > 0 ? named : [check.host]).flatMap((host) =>
      paths.map((path) => `${service.https ? "https" : "http"}://${host}${path}`),
    );
  });
  return [...new Set(urls)];
}
