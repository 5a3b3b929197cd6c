import type { HttpService } from "../config/spec";
import type { HaproxyRelease } from "./releases";

/** What becomes of those headers of a request that say who the client is. */
export interface ClientHeaders {
  /** Names that end here: one each, or a regular expression for many. */
  dropped: { name: string; expression: boolean }[];
  /** Networks of proxies in front, whose X-Forwarded-For and X-Forwarded-Proto count. */
  trustedProxies: string[];
}

/** What haproxy says itself. */
const OURS = ["x-forwarded-for", "x-forwarded-proto", "x-real-ip"];

/** What applications would believe a proxy, and haproxy never says; `proxy` is httpoxy (CVE-2016-5385). */
const NOBODYS = [
  "client-ip",
  "forwarded",
  "proxy",
  "x-client-ip",
  ...["host", "port", "prefix", "protocol", "scheme", "server", "ssl"].map((what) => `x-forwarded-${what}`),
];

/** With an underscore some application servers take them for the path that the application is at. */
const PLACES = ["path-info", "script-name"];

/**
 * To an application `X_Real_IP` is the same header as `X-Real-IP` (RFC 3875 section 4.1.18 makes one variable of both), so the
 * other spellings end here as well; with them all names that are not letters, digits and hyphens, unless the service wants them.
 */
export function planHeaders(service: HttpService, { deleteByExpression }: HaproxyRelease): ClientHeaders {
  const { trustedProxies, underscoresInHeaders } = service;
  const known = [...OURS, ...NOBODYS, ...PLACES];
  if (!deleteByExpression) {
    const names = [...known.flatMap(otherSpellings), ...NOBODYS];
    return { trustedProxies, dropped: names.sort().map((name) => ({ name, expression: false })) };
  }
  const others = `^(?=.*_)(${known.join("|").replaceAll("-", "[-_]")})$`;
  const expressions = [underscoresInHeaders ? others : "[^A-Za-z0-9-]", `^(${NOBODYS.join("|")})$`];
  return { trustedProxies, dropped: expressions.map((name) => ({ name, expression: true })) };
}

/** With an underscore in the place of at least one hyphen. */
function otherSpellings(name: string): string[] {
  const [first, ...rest] = name.split("-");
  const all = rest.reduce((begun, part) => begun.flatMap((each) => [`${each}-${part}`, `${each}_${part}`]), [first!]);
  return all.filter((each) => each !== name);
}
