import type { Problem } from "../problems";
import type { Draft } from "../schema/draft";
import { quote } from "../schema/messages";

type DraftService = NonNullable<NonNullable<Draft["services"]>[string]>;

/** Without a slash at its end. */
export function tidyPath(path: string): string {
  return path.replace(/\/+$/, "");
}

export function* checkRouting(path: (key: string) => string, service: DraftService): Generator<Problem> {
  for (const [index, host] of (service.hosts ?? []).entries()) {
    if (host === undefined || /^(\*\.)?[a-z0-9_-]{1,63}(\.[a-z0-9_-]{1,63})+$/i.test(host)) continue;
    yield {
      path: `${path("hosts")}[${index}]`,
      cause: `${quote(host)} can't be the name of a host`,
      mend: "write the name that clients ask for, without a port, for example shop.example.com, or *.example.com for all below one",
    };
  }
  for (const [index, each] of (service.paths ?? []).entries()) {
    if (each === undefined || /^(\/[A-Za-z0-9._~-]+)+\/*$/.test(each)) continue;
    yield {
      path: `${path("paths")}[${index}]`,
      cause: `${quote(each)} can't be the beginning of a URL's path`,
      mend: "write for example /api, which stands for all below it as well; a service without `paths` has all that no other one has",
    };
  }
}

/** Whether some request would be both services'. A whole name and a part of one are told apart, and so are a path and one above it. */
export function overlap(one: DraftService, other: DraftService): boolean {
  return (
    shareEntry(one.hosts, other.hosts, (host) => host.toLowerCase()) && shareEntry(one.paths, other.paths, tidyPath)
  );
}

type Entries = readonly (string | undefined)[];

/** Whether both lists have a common entry, or both are empty. */
function shareEntry(one: Entries = [], other: Entries = [], normalize: (entry: string) => string): boolean {
  if (one.length === 0 || other.length === 0) return one.length === other.length;
  const entries = new Set(one.map((entry) => entry && normalize(entry)));
  return other.some((entry) => entries.has(entry && normalize(entry)));
}
