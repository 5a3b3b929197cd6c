import type { Backend, RoutingRule } from "../plan/haproxy.ts";
import type { DefaultHttpsRedirect } from "../plan/httpsRedirect.ts";
import type { HaproxyAclBuilder } from "./acls.ts";
import { HOST_HEADER_EXPRESSION, renderLines } from "./haproxySyntax.ts";

/** Requests that belong on HTTPS. */
export interface HttpsRequirement {
  port: number;
  conditions: string[];
  /** The backend that would ask for a password. */
  authenticator?: Backend;
}

/** A CDN says so if the client already uses HTTPS. A redirect would then loop, whether or not the CDN is trusted. */
const IS_FORWARDED_HTTPS = "{ req.hdr(X-Forwarded-Proto) -i https }";

/** Lists which requests of a routing rule belong on HTTPS. `conditions` select the rule's requests. */
export function listHttpsRequirements(
  { action, defaultRedirect }: RoutingRule,
  back: Backend,
  conditions: string[],
  acls: HaproxyAclBuilder,
): HttpsRequirement[] {
  const statsPath = back.options?.statsPath;
  return [
    ...(defaultRedirect ? renderHostConditions(defaultRedirect, acls) : []).map((host) => ({
      port: defaultRedirect!.port,
      conditions: [...conditions, host],
    })),
    ...("redirectToHttps" in action && !back.options?.hasBasicAuth
      ? [{ port: action.redirectToHttps, conditions }]
      : listPasswordRequirements(back, conditions)),
    ...(statsPath !== undefined && back.httpsPort !== undefined
      ? [{ port: back.httpsPort, conditions: [...conditions, `{ path_beg ${statsPath} }`], authenticator: back }]
      : []),
  ];
}

/** Requires HTTPS for the requests that `conditions` select, if the backend's `basicAuth` applies to them. */
export function listPasswordRequirements(back: Backend, conditions: string[]): HttpsRequirement[] {
  if (!back.options?.hasBasicAuth || back.httpsPort === undefined) return [];
  return [{ port: back.httpsPort, conditions, authenticator: back }];
}

function renderHostConditions({ names, namesFile }: DefaultHttpsRedirect, acls: HaproxyAclBuilder): string[] {
  const [exact, wildcard] = [`${HOST_HEADER_EXPRESSION} -i`, `${HOST_HEADER_EXPRESSION},regsub(^[^.]+,*) -i`];
  if (namesFile) return [exact, wildcard].map((criterion) => `{ ${criterion} -f ${namesFile} }`);
  return [...Map.groupBy(names, (name) => (name.startsWith("*") ? wildcard : exact))].map(([criterion, values]) =>
    acls.anyOf(criterion, values),
  );
}

/** Renders the redirects of the HTTP frontend. If several requirements match a request, the last one sets the port. */
export function renderHttpsRedirects(requirements: HttpsRequirement[], acls: HaproxyAclBuilder): string {
  if (requirements.length === 0) return "";
  const isRedirected = "{ var(txn.https_port) -m found }";
  return renderLines(
    ...requirements.map((each) => renderUntrustedProxyRefusal(each, acls)),
    ...requirements.map(({ port, conditions }) =>
      [`http-request set-var(txn.https_port) int(${port}) if`, ...conditions, `!${IS_FORWARDED_HTTPS}`].join(" "),
    ),
    // A redirect keeps the port of the Host header, so the port is replaced first. haproxy 1.8 and 2.0 cannot parse ]
    // inside %[…].
    ...[...new Set(requirements.map(({ port }) => port))].map(
      (port) =>
        `http-request set-header Host %[hdr(host),regsub(:\\\\d+$,)]${port === 443 ? "" : `:${port}`} if { var(txn.https_port) -m int ${port} }`,
    ),
    // A 301 would turn a POST into a GET, but some clients don't know 308.
    `http-request redirect scheme https code 301 if ${isRedirected} METH_GET`,
    `http-request redirect scheme https code 308 if ${isRedirected}`,
  );
}

/** Such a request can't be redirected, and only the operator can say that a proxy's plain HTTP is safe for passwords. */
function renderUntrustedProxyRefusal(
  { authenticator, conditions }: HttpsRequirement,
  acls: HaproxyAclBuilder,
): string | undefined {
  if (!authenticator) return undefined;
  const proxies = authenticator.headers!.trustedProxies;
  return [
    'http-request return status 403 content-type text/plain string "This page needs a password, but the proxy in front of it uses plain HTTP. Switch the proxy to HTTPS, or list it in trustedProxies.\\n" if',
    ...conditions,
    IS_FORWARDED_HTTPS,
    ...(proxies.length > 0 ? [`!${acls.anyOf("src", proxies)}`] : []),
  ].join(" ");
}
