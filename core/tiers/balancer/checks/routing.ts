import type { Problem } from "../../../config/problems.ts";
import type { PartialStackFile } from "../../../config/schema/draft.ts";
import { quote } from "../../../config/schema/messages.ts";

type PartialService = NonNullable<NonNullable<PartialStackFile["services"]>[string]>;

export function stripTrailingSlashes(path: string): string {
  return path.replace(/\/+$/, "");
}

export function* checkRouting(path: (key: string) => string, service: PartialService): Generator<Problem> {
  const hostsKey = service.sni ? "sni" : "hosts";
  for (const [index, host] of (service[hostsKey] ?? []).entries()) {
    if (host === undefined || /^(\*\.)?[a-z0-9_-]{1,63}(\.[a-z0-9_-]{1,63})+$/i.test(host)) continue;
    yield {
      path: `${path(hostsKey)}[${index}]`,
      cause: `${quote(host)} is not a valid host name`,
      hint: "use the host name that clients request, without a port, for example shop.example.com, or *.example.com for all subdomains",
    };
  }
  for (const [index, each] of (service.paths ?? []).entries()) {
    if (each === undefined || /^(\/[A-Za-z0-9._~-]+)+\/*$/.test(each)) continue;
    yield {
      path: `${path("paths")}[${index}]`,
      cause: `${quote(each)} is not a valid URL path prefix`,
      hint: "use a prefix such as /api, which also matches the paths below it; a service without `paths` gets all requests that no other service matches",
    };
  }
}

/**
 * Whether two services match the same requests with equal priority. An exact host name and a wildcard do not conflict,
 * and neither do a path and its parent, because the more specific one wins.
 */
export function hasRouteConflict(one: PartialService, other: PartialService): boolean {
  return (
    doListsOverlap(one.sni ?? one.hosts, other.sni ?? other.hosts, (host) => host.toLowerCase()) &&
    doListsOverlap(one.paths, other.paths, stripTrailingSlashes)
  );
}

type HostOrPathList = readonly (string | undefined)[];

/** Whether both lists have a common entry, or both are empty. */
function doListsOverlap(
  one: HostOrPathList = [],
  other: HostOrPathList = [],
  normalize: (entry: string) => string,
): boolean {
  if (one.length === 0 || other.length === 0) return one.length === other.length;
  const entries = new Set(one.map((entry) => entry && normalize(entry)));
  return other.some((entry) => entries.has(entry && normalize(entry)));
}
