import { createHash } from "node:crypto";
import { type ConfigFile, file, secretFile } from "../../../base/file.ts";
import { isDnsName } from "../../../config/addresses.ts";
import { stripTrailingSlashes } from "../checks/routing.ts";
import { sortedEntries } from "../../../config/schema/draft.ts";
import type { BackendOptions } from "../schema/haproxy.ts";
import type { Secrets } from "../../../config/spec.ts";
import { MAINTENANCE_ACTION } from "../maintenance.ts";
import type { Backend, HaproxyPlan } from "../plan/haproxy.ts";
import { POOL_PURGE_DELAY_MS } from "../plan/timers.ts";
import { PROXY_ERROR_HEADER, PROXY_ERROR_REASONS, SKIP_QUEUE_HEADER } from "../../app/proxy/proxySettings.ts";
import type { HaproxyAclBuilder } from "./acls.ts";
import { HOST_HEADER_EXPRESSION, quoteLogFormat, renderLines } from "./haproxySyntax.ts";
import { listMaintenanceAclFiles, renderMaintenanceCondition } from "./maintenance.ts";
import { renderPathCondition } from "./pathNormalization.ts";

/* Renders the optional keys of a service into its haproxy backend, and the files that those lines refer to. */

const COMPRESSED_TYPES =
  "text/html text/plain text/css text/javascript text/xml application/javascript application/json application/xml image/svg+xml";

const SYSTEM_CA_FILE = "/etc/ssl/certs/ca-certificates.crt";

/** probe.sh connects from these addresses after each push, and rolls the push back if it gets a 503. */
const PROBE_ADDRESSES = ["127.0.0.1", "::1"];

const errorPagePath = (back: Backend, status: string): string => `/etc/haproxy/${back.name}.${status}.html`;
const serverCaPath = (back: Backend): string => `/etc/haproxy/${back.name}.ca.crt`;

/** @param key the stack key that lists the users */
const credentialsPath = (key: string): string => `/etc/haproxy/${key}.sha256`;
const basicAuthPath = (back: Backend): string => credentialsPath(`services.${back.name}.basicAuth`);
const statsUsersPath = (back: Backend): string => credentialsPath(`services.${back.name}.stats.users`);

const isBehindProxy = ({ headers }: Backend): boolean => Boolean(headers?.trustedProxies.length);

/** Renders the error pages, CA certificates and lists that the backends refer to. */
export function renderBackendFiles({ backends }: HaproxyPlan): ConfigFile[] {
  const own = backends.flatMap((back) => [
    ...sortedEntries(back.options?.errorPages).map(([status, html]) =>
      file(errorPagePath(back, status), `${html.replaceAll("\r", "").trimEnd()}\n`),
    ),
    ...(back.options?.serverTls?.ca === undefined ? [] : [file(serverCaPath(back), back.options.serverTls.ca)]),
  ]);
  return [...own, ...listMaintenanceAclFiles({ backends })];
}

/**
 * Renders the secret files with the hashes of valid basic authentication credentials. A `userlist` would have to be
 * part of haproxy.cfg, which previews show and every user of the server can read.
 */
export function renderCredentialFiles({ httpUsers }: Pick<Secrets, "httpUsers">): ConfigFile[] {
  const hashCredentials = (pair: string[]): string =>
    createHash("sha256")
      .update(Buffer.from(pair.join(":")).toString("base64"))
      .digest("hex")
      .toUpperCase();
  return sortedEntries(httpUsers).map(([key, passwords]) =>
    secretFile(credentialsPath(key), `${sortedEntries(passwords).map(hashCredentials).join("\n")}\n`),
  );
}

export function listCredentialPaths({ backends }: HaproxyPlan): string[] {
  const paths = backends.flatMap((back) => [
    ...(back.options?.hasBasicAuth ? [basicAuthPath(back)] : []),
    ...(back.options?.statsPath === undefined ? [] : [statsUsersPath(back)]),
  ]);
  return [...new Set(paths)];
}

/** Renders how a server is selected, and how the connection to it is used. */
export function renderBalancing(back: Backend): string {
  const { balance, reuse, headers, options: { cookie, backupServers, grpc, httpReuse } = {} } = back;
  return renderLines(
    balance && `balance ${balance === "source" && isBehindProxy(back) ? "hdr(X-Real-IP)" : balance}`,
    (balance === "source" || balance === "uri") && "hash-type consistent",
    backupServers && "option allbackups",
    cookie && `cookie ${cookie} insert indirect nocache httponly`,
    // `headers` is set only for the backend of an HTTP service.
    headers && (reuse ? `http-reuse ${reuse}` : "option http-server-close"),
    // Otherwise the kernel holds back each part of a streamed response for 200 ms, in case more follows.
    headers && "option http-no-delay",
    reuse && !grpc && `default-server pool-purge-delay ${POOL_PURGE_DELAY_MS[httpReuse ? "configured" : "default"]}ms`,
  );
}

/** Renders the optional words of a `server` line, each with a leading space. */
export function renderServerOptions(back: Backend, { address, weight, cookie }: Backend["servers"][number]): string {
  const { serverTls: tls, sendProxy, grpc } = back.options ?? {};
  return [
    weight !== undefined && `weight ${weight}`,
    back.options?.cookie && `cookie ${cookie!}`,
    // The `none` in `init-addr` lets haproxy start even if the name cannot be resolved.
    isDnsName(address) && "resolvers system resolve-prefer ipv4 init-addr libc,none",
    tls && `ssl verify required ca-file ${tls.ca === undefined ? SYSTEM_CA_FILE : serverCaPath(back)}`,
    tls && `verifyhost ${tls.host} sni str(${tls.host}) check-sni ${tls.host}`,
    grpc && (tls ? "alpn h2 check-alpn h2" : "proto h2"),
    sendProxy && { v1: "send-proxy", v2: "send-proxy-v2" }[sendProxy],
  ]
    .map((words) => (words ? ` ${words}` : ""))
    .join("");
}

/** Renders the `resolvers` section, if a server has a DNS name. Servers keep their address during a DNS outage. */
export function renderResolversSections({ backends }: HaproxyPlan): string[] {
  if (!backends.some(({ servers }) => servers.some(({ address }) => isDnsName(address)))) return [];
  const holds = ["nx", "other", "refused", "timeout"].map((failure) => `hold ${failure} 1d`);
  return [`resolvers system\n${renderLines("parse-resolv-conf", ...holds)}`];
}

/**
 * Renders the table for the upload limit and the rate limit. A backend can have only one table, so the rate limit adds
 * a suffix to its keys. Otherwise every request would count as an upload.
 */
export function renderClientTable({ uploads, options }: Backend): string {
  const period = options?.rateLimit?.period;
  if (period === undefined)
    return renderLines(uploads?.perClient !== undefined && "stick-table type ipv6 size 100k expire 1m store conn_cur");
  return renderLines(
    `stick-table type string len 48 size 100k expire ${2 * period}s store conn_cur,conn_rate(${period}s)`,
  );
}

/**
 * Renders the rules that refuse clients by address or rate. They must follow the rules that set X-Real-IP.
 *
 * @param scope a condition that limits the rules to some requests
 */
export function renderAccessRules(back: Backend, acls: HaproxyAclBuilder, scope?: string): string {
  const { allow, deny = [], rateLimit, maintenance, maintenanceAllow = [] } = back.options ?? {};
  const client = isBehindProxy(back) ? "req.hdr_ip(X-Real-IP)" : "src";
  const rule = back.mode === "http" ? "http-request" : "tcp-request content";
  const refuse = `${rule} ${back.mode === "http" ? "deny" : "reject"}`;
  const when = scope ? `if ${scope}` : "if";
  const unlessFrom = (networks: readonly string[]): string => renderUnless(acls.anyOf(client, networks), scope);
  const exempt = [...PROBE_ADDRESSES, ...maintenanceAllow];
  const tracked = back.rateLimitExempt?.length ? unlessFrom(back.rateLimitExempt) : scope && when;
  return renderLines(
    deny.length > 0 && `${refuse} ${when} ${acls.anyOf(client, deny)}`,
    allow && `${refuse} ${unlessFrom(allow)}`,
    rateLimit &&
      `${rule} track-sc2 ${client},ipmask(32,64),concat(/rate) table ${back.name}${tracked ? ` ${tracked}` : ""}`,
    rateLimit &&
      `${refuse}${back.mode === "http" ? " deny_status 429" : ""} ${when} { sc2_conn_rate(${back.name}) gt ${rateLimit.requests} }`,
    maintenance && `${MAINTENANCE_ACTION} ${unlessFrom(exempt)}`,
    back.hasMaintenanceSwitch &&
      `${MAINTENANCE_ACTION} ${when} ${renderMaintenanceCondition(back.name)} !${acls.anyOf(client, exempt)}`,
  );
}

function renderUnless(condition: string, scope?: string): string {
  return scope ? `if ${scope} !${condition}` : `unless ${condition}`;
}

export function renderBasicAuthRule(back: Backend, scope?: string): string | undefined {
  return back.options?.hasBasicAuth && renderAuthRule(back.name, basicAuthPath(back), scope);
}

/** Renders redirects, authentication, header changes, compression, error pages and the statistics page. */
export function renderHttpOptions(back: Backend, { normalizesPaths }: HaproxyPlan): string {
  const { options = {} } = back;
  return renderLines(
    ...(options.redirects ?? []).map((each) => renderRedirect(each, normalizesPaths)),
    renderBasicAuthRule(back),
    ...renderHeaderChanges("http-request", options.requestHeaders),
    // Unlike http-response, http-after-response also applies to haproxy's own redirects and error pages.
    ...renderHeaderChanges("http-after-response", options.responseHeaders),
    options.hsts && `http-after-response set-header Strict-Transport-Security "${options.hsts}" if { ssl_fc }`,
    ...(options.compression ? ["compression algo gzip", `compression type ${COMPRESSED_TYPES}`] : []),
    ...sortedEntries(options.errorPages).map(
      ([status]) =>
        `http-error status ${status} content-type "text/html; charset=utf-8" file ${errorPagePath(back, status)} hdr Cache-Control no-cache`,
    ),
    options.statsPath && `stats uri ${options.statsPath}`,
    options.statsPath && `stats ${renderAuthRule("statistics", statsUsersPath(back))}`,
  );
}

/**
 * Renders the rules for servers that have their own proxy, whose errors get the service's error pages.
 *
 * When a reused connection breaks, haproxy lets the client repeat the request. A POST must get a 502 instead, so it needs
 * a new connection. From 2.4, `sni` separates the idle connections, also without TLS, and the proxy leaves none for POST.
 */
export function renderServerQueueRules({ serverQueue, reuse, options }: Backend, { release }: HaproxyPlan): string {
  if (serverQueue === undefined) return "";
  return renderLines(
    `http-request ${serverQueue === "used" ? `del-header ${SKIP_QUEUE_HEADER}` : `set-header ${SKIP_QUEUE_HEADER} 1`}`,
    reuse && release.poolsConnectionsBySni && "default-server sni method",
    ...sortedEntries(options?.errorPages).map(
      ([status]) =>
        status in PROXY_ERROR_REASONS &&
        `http-response return status ${status} default-errorfiles if { status ${status} } { res.hdr(${PROXY_ERROR_HEADER}) -m found }`,
    ),
  );
}

function renderAuthRule(realm: string, path: string, scope?: string): string {
  const isValid = `{ req.fhdr(authorization),regsub(^basic\\ +,,i),sha2,hex -m str -f ${path} }`;
  return `http-request auth realm ${realm} ${renderUnless(isValid, scope)}`;
}

function renderHeaderChanges(rule: string, { set, remove = [] }: BackendOptions["requestHeaders"] = {}): string[] {
  return [
    ...remove.map((name) => `${rule} del-header ${name}`),
    ...sortedEntries(set).map(([name, value]) => `${rule} set-header ${name} ${quoteLogFormat(value)}`),
  ];
}

function renderRedirect(
  { host, path, location, prefix, code = 302 }: NonNullable<BackendOptions["redirects"]>[number],
  isPathNormalized: boolean,
): string {
  const target =
    prefix === undefined
      ? `location ${quoteLogFormat(location!)}`
      : `prefix ${quoteLogFormat(prefix.replace(/\b\/$/, ""))}`;
  const conditions = host === undefined ? [] : [`{ ${HOST_HEADER_EXPRESSION} -i ${host} }`];
  if (path !== undefined)
    conditions.push(path === "/" ? "{ path / }" : renderPathCondition(stripTrailingSlashes(path), isPathNormalized));
  return `http-request redirect ${target} code ${code}${conditions.length > 0 ? ` if ${conditions.join(" ")}` : ""}`;
}
