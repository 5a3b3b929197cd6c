import type { HttpService } from "../../../config/spec.ts";
import type { HaproxyFeatures } from "./osReleases.ts";

/** How haproxy treats the request headers that identify the client. */
export interface ClientHeaders {
  /** The headers to delete, each given by its name or by a regular expression. */
  dropped: { name: string; expression: boolean; isKeptIfTrusted?: true }[];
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

/** Headers in which CDNs and other proxies report the client or its original request. Only a trusted proxy may send them. */
const UPSTREAM_PROXY_HEADERS = [
  // The client's address and location
  ...["cf-connecting-ip", "cf-connecting-ipv6", "cf-pseudo-ipv4", "cf-ipcountry", "true-client-ip", "fastly-client-ip"],
  ...["cloudfront-viewer-address", "cloudfront-viewer-country", "fly-client-ip", "do-connecting-ip", "incap-client-ip"],
  ...["x-azure-clientip", "x-azure-socketip", "x-appengine-user-ip", "x-appengine-remote-addr", "x-sucuri-clientip"],
  ...["x-cluster-client-ip", "proxy-client-ip", "wl-proxy-client-ip", "x-envoy-external-address", "x-proxyuser-ip"],
  ...["x-forwarded", "forwarded-for", "x-original-forwarded-for", "x-original-for", "x-vercel-forwarded-for"],
  ...["x-originating-ip", "x-remote-ip", "x-remote-addr", "remote-addr", "x-coming-from", "x-true-ip", "cdn-src-ip"],
  // The scheme
  ...["cf-visitor", "cloudfront-forwarded-proto", "fastly-ssl", "front-end-https", "x-arr-ssl", "x-url-scheme"],
  ...["x-scheme", "x-original-proto"],
  // The URL
  ...["x-original-url", "x-original-uri", "x-rewrite-url", "x-forwarded-uri", "x-forwarded-path", "x-original-host"],
  ...["x-envoy-original-path", "x-host", "x-http-host-override"],
  // The user that a proxy has authenticated
  ...["remote-user", "x-remote-user", "x-forwarded-user", "x-forwarded-email"],
];

/** The families of such headers, for the vendors that the list lacks. */
const UPSTREAM_PROXY_PATTERNS = ["x-forwarded-(?!for$|proto$).*", ".*(client|connecting)-?ip(v6)?"];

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
    ...UPSTREAM_PROXY_HEADERS,
    ...MOUNT_PATH_HEADERS,
    ...(setsRequestId ? [REQUEST_ID_HEADER] : []),
  ];
  if (!canDeleteHeadersByRegex) {
    const names = [...known.flatMap(underscoreSpellings), ...SPOOFABLE_HEADERS];
    const dropped = [
      ...names.sort().map((name) => ({ name, expression: false })),
      ...UPSTREAM_PROXY_HEADERS.map((name) => ({ name, expression: false, isKeptIfTrusted: true as const })),
    ];
    return { trustedProxies, dropped };
  }
  const underscorePattern = `^(?=.*_)(${[...known, ...UPSTREAM_PROXY_PATTERNS].join("|").replaceAll("-", "[-_]")})$`;
  const always = `${underscoresInHeaders ? underscorePattern : "[^A-Za-z0-9-]"}|^(${SPOOFABLE_HEADERS.join("|")})$`;
  const unlessTrusted = `^(${[...UPSTREAM_PROXY_HEADERS, ...UPSTREAM_PROXY_PATTERNS].join("|")})$`;
  // One expression is faster than two, because haproxy runs each on every header of every request.
  const dropped: ClientHeaders["dropped"] =
    trustedProxies.length === 0
      ? [{ name: `${always}|${unlessTrusted}`, expression: true }]
      : [
          { name: always, expression: true },
          { name: unlessTrusted, expression: true, isKeptIfTrusted: true },
        ];
  return { trustedProxies, dropped };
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
