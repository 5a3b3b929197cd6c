import type { HttpService, Service, Spec } from "../../../config/spec.ts";
import { listRequestMatches, matchesRequest, type RequestMatch } from "./routing.ts";
import type { BackendServer } from "../../../plan/servers.ts";

/**
 * Applies a service's access rules to requests that other services send to the same servers. Otherwise a client could
 * reach a protected path through another port, VIP or host name, and a protected host name through another port or VIP.
 */
export interface AccessGuard {
  /** The service whose rules apply. */
  protector: string;
  /** A path or host names of the protector. */
  match: RequestMatch;
  /** The services whose requests are guarded. */
  services: string[];
  /** The parts of `match` that those services deliberately serve under their own rules. */
  except: RequestMatch[];
  /** Whether the guard also covers the aliases of its path; see render/pathAliases.ts. */
  protectsAliases?: true;
  /** The guard yields to a routing rule with this {@link planPathClaim | claim}. */
  yieldsTo?: string;
}

export function hasAccessRules({ options: { allow, deny, hasBasicAuth, rateLimit } = {} }: Service): boolean {
  return Boolean(allow ?? deny ?? hasBasicAuth ?? rateLimit);
}

/** Whether the service admits only certain clients. */
export function isRestricted({ options: { allow, hasBasicAuth } = {} }: Service): boolean {
  return Boolean(allow ?? hasBasicAuth);
}

/** Whether two services reach a common server. Two groups with `addresses` may list the same one. */
export function shareServers(one: Service, other: Service, apps: readonly BackendServer[]): boolean {
  const listEndpoints = ({ servers }: Service): string[] =>
    apps.filter(({ group }) => group === servers).map(({ internal, port }) => `${internal}:${port}`);
  return one.servers === other.servers || listEndpoints(one).some((each) => listEndpoints(other).includes(each));
}

/** Plans the guards of the frontend that has these services. */
export function planAccessGuards(spec: Spec, services: HttpService[], apps: readonly BackendServer[]): AccessGuard[] {
  const protectors = spec.services.filter((each) => each.kind === "http").filter(hasAccessRules);
  return protectors.flatMap((protector) => {
    const others = services.filter((each) => each !== protector && shareServers(each, protector, apps));
    return protector.paths.length > 0
      ? protector.paths.flatMap((path) => planPathGuards(spec, protector, path, others))
      : planHostGuards(protector, others);
  });
}

/**
 * Identifies a path that a service restricts while another service of the group protects it too, as tenants do with
 * `/admin`. On the service's own site, only its own rules apply to that path.
 */
export function planPathClaim(spec: Spec, service: Service, path: string): string | undefined {
  return listPathProtectors(spec, service, path).length > 1 ? `${service.servers}${path}` : undefined;
}

function listPathProtectors({ services }: Spec, { servers }: Service, path: string): HttpService[] {
  return services
    .filter((each) => each.kind === "http")
    .filter((each) => each.servers === servers && each.paths.includes(path) && hasAccessRules(each));
}

function planPathGuards(spec: Spec, protector: HttpService, path: string, others: HttpService[]): AccessGuard[] {
  const tenants = listPathProtectors(spec, protector, path);
  const exceptions = others.flatMap((service) => {
    const except = service.paths.filter(
      (own) =>
        matchesRequest({ path }, "", own) &&
        (replacesRulesOf(service, protector) || (own !== path && tenants.some((each) => isPartOfSite(service, each)))),
    );
    const isExempt = except.length > 0 && except.length === service.paths.length;
    return isExempt ? [] : [{ service: service.name, except: except.map((own) => ({ path: own })) }];
  });
  const yieldsTo = planPathClaim(spec, protector, path);
  return groupByExceptions(exceptions).map((group) => ({
    protector: protector.name,
    match: { path },
    ...group,
    ...(spec.haproxy.normalizePaths && { protectsAliases: true }),
    ...(yieldsTo && { yieldsTo }),
  }));
}

/** A service that lists a protected host name itself is meant to serve it, so only wildcards and defaults are guarded. */
function planHostGuards(protector: HttpService, others: HttpService[]): AccessGuard[] {
  if (protector.hosts.length === 0) return [];
  const broader = others.filter(({ hosts }) => hosts.length === 0 || hosts.some((host) => host.startsWith("*")));
  return listRequestMatches(protector).flatMap((match) => {
    const exceptions = broader.map(({ name, hosts }) => {
      const listed = hosts.filter((host) => matchesRequest(match, host, "/"));
      return { service: name, except: listed.length > 0 ? listRequestMatches({ hosts: listed, paths: [] }) : [] };
    });
    return groupByExceptions(exceptions).map((group) => ({ protector: protector.name, match, ...group }));
  });
}

function groupByExceptions(
  all: { service: string; except: RequestMatch[] }[],
): Pick<AccessGuard, "services" | "except">[] {
  return [...Map.groupBy(all, ({ except }) => JSON.stringify(except)).values()].map((group) => ({
    services: group.map(({ service }) => service),
    except: group[0]!.except,
  }));
}

/** Whether the service has its own version of the protector's rules. */
function replacesRulesOf(service: Service, protector: Service): boolean {
  const lacks = (key: "deny" | "rateLimit"): boolean => Boolean(protector.options?.[key] && !service.options?.[key]);
  return isRestricted(service) || !(isRestricted(protector) || lacks("deny") || lacks("rateLimit"));
}

/** Whether the service's longer paths win over the protector's somewhere, as a public `/admin/webhook` does. */
function isPartOfSite(service: HttpService, protector: HttpService): boolean {
  const listPorts = ({ http, https }: HttpService) => [http, https?.port].filter((port) => port !== undefined);
  const listHostMatches = ({ hosts }: HttpService) => listRequestMatches({ hosts, paths: [] });
  const hosts = service.hosts.length > 0 ? service.hosts : [""];
  return (
    service.vips.some((vip) => protector.vips.includes(vip)) &&
    listPorts(service).some((port) => listPorts(protector).includes(port)) &&
    hosts.some((host) => listHostMatches(protector).some((match) => matchesRequest(match, host, "/")))
  );
}
