import type { HttpService } from "../../../config/spec.ts";

/**
 * Selects a service's requests when several services share an address and port. An absent field matches every request.
 */
export interface RequestMatch {
  /** The host names to match against the request's Host header, without a port. */
  names?: string[];
  /** A domain suffix with its leading dot. Matches all subdomains. */
  domainSuffix?: string;
  /** A URL path prefix. Matches that path and every path below it. */
  path?: string;
}

/** Lists the host and path conditions that route a request to a service. A request must satisfy one of them. */
export function listRequestMatches({ hosts, paths }: Pick<HttpService, "hosts" | "paths">): RequestMatch[] {
  const names = hosts.filter((host) => !host.startsWith("*"));
  const byHost: RequestMatch[] = [
    ...(names.length > 0 ? [{ names }] : []),
    ...hosts.filter((host) => host.startsWith("*")).map((host) => ({ domainSuffix: host.slice(1) })),
  ];
  const all = byHost.length > 0 ? byHost : [{}];
  return paths.length === 0 ? all : all.flatMap((match) => paths.map((path) => ({ ...match, path })));
}

/** Sorts the most specific match first: exact host names before wildcards, then longer paths before shorter ones. */
export function compareBySpecificity(a: RequestMatch, b: RequestMatch): number {
  const host = ({ names, domainSuffix = "" }: RequestMatch): number => (names ? Infinity : domainSuffix.length);
  const [x, y] = [host(a), host(b)];
  return x === y ? (b.path ?? "").length - (a.path ?? "").length : y > x ? 1 : -1;
}

/** Whether a request's host and path satisfy a routing condition, evaluated as the rules in haproxy.cfg do. */
export function matchesRequest(
  { names, domainSuffix, path }: RequestMatch,
  host: string,
  requestPath: string,
): boolean {
  const name = host.toLowerCase().replace(/\.$/, "");
  return (
    (names?.includes(name) ?? true) &&
    (domainSuffix === undefined || name.endsWith(domainSuffix)) &&
    (path === undefined || `${requestPath}/`.startsWith(`${path}/`))
  );
}

/** Builds an example host and path that satisfy this routing condition, and normally no more specific condition. */
export function buildMatchingRequest({ names, domainSuffix, path }: RequestMatch): { host: string; path: string } {
  return { host: names?.[0] ?? (domainSuffix === undefined ? "" : `any-other-name${domainSuffix}`), path: path ?? "/" };
}
