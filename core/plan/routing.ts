import type { HttpService } from "../config/spec";

/** Which requests a service answers of several that share an address and port. What is absent is no condition. */
export interface Match {
  /** Host names, without a port. */
  names?: string[];
  /** Any name below this one, which begins with a dot. */
  below?: string;
  /** This path, and all below it. */
  path?: string;
}

/** One for each way in which a request may be a service's. */
export function matchesOf({ hosts, paths }: Pick<HttpService, "hosts" | "paths">): Match[] {
  const names = hosts.filter((host) => !host.startsWith("*"));
  const byHost: Match[] = [
    ...(names.length > 0 ? [{ names }] : []),
    ...hosts.filter((host) => host.startsWith("*")).map((host) => ({ below: host.slice(1) })),
  ];
  const all = byHost.length > 0 ? byHost : [{}];
  return paths.length === 0 ? all : all.flatMap((match) => paths.map((path) => ({ ...match, path })));
}

/** Whoever says more of a request comes first: a whole name before a part of one, then the longer path. */
export function bySpecificity(a: Match, b: Match): number {
  const host = ({ names, below = "" }: Match): number => (names ? Infinity : below.length);
  const [x, y] = [host(a), host(b)];
  return x === y ? (b.path ?? "").length - (a.path ?? "").length : y > x ? 1 : -1;
}

/** As haproxy decides it; see core/render/haproxy.ts. */
export function isMet({ names, below, path }: Match, host: string, asked: string): boolean {
  const name = host.toLowerCase().replace(/\.$/, "");
  return (
    (names?.includes(name) ?? true) &&
    (below === undefined || name.endsWith(below)) &&
    (path === undefined || `${asked}/`.startsWith(`${path}/`))
  );
}

/** A request that meets it, and as a rule no other one that says more. */
export function example({ names, below, path }: Match): { host: string; path: string } {
  return { host: names?.[0] ?? (below === undefined ? "" : `any-other-name${below}`), path: path ?? "/" };
}
