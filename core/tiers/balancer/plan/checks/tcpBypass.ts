import type { Problem } from "../../../../config/problems.ts";
import type { HttpService, Spec, TcpService } from "../../../../config/spec.ts";
import { isRestricted, shareServers } from "../accessGuards.ts";
import { planUnmanagedBackends } from "../../../../hosts/plan/existing.ts";
import type { Plan } from "../../../../plan/plan.ts";

/** Refuses a TCP service that leads around the access rules for a path or host name, which HAProxy cannot see there. */
export function* checkTcpBypasses(spec: Spec, { appServers }: Plan): Iterable<Problem> {
  const apps = [...planUnmanagedBackends(spec), ...appServers];
  const httpServices = spec.services.filter((each) => each.kind === "http");
  for (const tcp of spec.services.filter((each) => each.kind === "tcp")) {
    const protector = httpServices.find((each) => bypasses(tcp, each) && shareServers(tcp, each, apps));
    if (!protector) continue;
    yield {
      path: `services.${tcp.name}`,
      cause: `lets any client reach ${protector.paths[0] ?? protector.hosts[0]!} without the access rules of \`services.${protector.name}\`, because it passes TCP connections to the same servers`,
      hint: `make it an HTTP service, or list its clients in \`services.${tcp.name}.allow\``,
    };
  }
}

function bypasses({ options: own, sni }: TcpService, service: HttpService): boolean {
  // `sni` passes only TLS, which leads nowhere if the servers speak plain HTTP.
  if (own?.allow || (sni && !service.options?.serverTls)) return false;
  if (isRestricted(service)) return service.paths.length + service.hosts.length > 0;
  return service.paths.length > 0 && Boolean(service.options?.deny?.some((network) => !own?.deny?.includes(network)));
}
