import type { HttpService } from "../config/spec";
import type { HaproxyFeatures } from "./osReleases";

/** How haproxy treats the request headers that identify the client. */
export interface ClientHeaders {
  /** The headers to delete, each given by its name or by a regular expression. */
  dropped: { name: string; expression: boolean }[];
  /** The networks of upstream proxies whose X-Forwarded-For and X-Forwarded-Proto are trusted. */
  trustedProxies: string[];
}

/** The headers that haproxy sets itself. */
const HEADERS_SET_BY_HAPROXY = ["x-forwarded-for", "x-forwarded-proto", "x-real-ip"];

/** haproxy sets this header only if it keeps an access log. */
const REQUEST_ID_HEADER = "x-request-id";

/**
 * Headers that applications trust as coming from a proxy, but that haproxy never sets. `proxy` is httpoxy
 * (CVE-2016-5385).
 */
const SPOOFABLE_HEADERS = [
  "client-ip",
  "forwarded",
  "proxy",
  "x-client-ip",
  ...["host", "port", "prefix", "protocol", "scheme", "server", "ssl"].map((suffix) => `x-forwarded-${suffix}`),
];

/** Headers that some application servers read as the application's mount path, if spelled with an underscore. */
const MOUNT_PATH_HEADERS = ["path-info", "script-name"];

/**
 * Plans which request headers haproxy deletes to prevent spoofing. Applications cannot tell `X_Real_IP` from
 * `X-Real-IP`, because RFC 3875 section 4.1.18 maps both to one variable. So the spellings with underscores are deleted
 * too. Unless the service sets `underscoresInHeaders`, so is every header whose name contains anything but letters,
 * digits and hyphens.
 */
export function planClientHeaders(
  service: HttpService,
  { canDeleteHeadersByRegex }: HaproxyFeatures,
  setsRequestId = false,
): ClientHeaders {
  const { trustedProxies, underscoresInHeaders } = service;
  const known = [
    ...HEADERS_SET_BY_HAPROXY,
    ...SPOOFABLE_HEADERS,
    ...MOUNT_PATH_HEADERS,
    ...(setsRequestId ? [REQUEST_ID_HEADER] : []),
  ];
  if (!canDeleteHeadersByRegex) {
    const names = [...known.flatMap(underscoreSpellings), ...SPOOFABLE_HEADERS];
    return { trustedProxies, dropped: names.sort().map((name) => ({ name, expression: false })) };
  }
  const underscorePattern = `^(?=.*_)(${known.join("|").replaceAll("-", "[-_]")})$`;
  const expressions = [
    underscoresInHeaders ? underscorePattern : "[^A-Za-z0-9-]",
    `^(${SPOOFABLE_HEADERS.join("|")})$`,
  ];
  // One expression is faster than two, because haproxy runs each on every header of every request.
  return { trustedProxies, dropped: [{ name: expressions.join("|"), expression: true }] };
}

/** All spellings of the name in which at least one hyphen is replaced by an underscore. */
function underscoreSpellings(name: string): string[] {
  const [first, ...rest] = name.split("-");
  const all = rest.reduce(
    (prefixes, part) => prefixes.flatMap((each) => [`${each}-${part}`, `${each}_${part}`]),
    [first!],
  );
  return all.filter((each) => each !== name);
}
