import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { sortUnique } from "../../../base/collections.ts";
import type { Backend, Frontend, HaproxyPlan, RoutingRule } from "./haproxy.ts";
import { certificateCoversHost } from "./httpsRedirect.ts";
import { parseCertificates } from "./certificateChain.ts";
import type { Plan } from "../../../plan/plan.ts";
import { listRequestMatches, matchesRequest, type RequestMatch } from "./routing.ts";
import { HAPROXY_TIMERS } from "./timers.ts";

/**
 * What the load balancers serve, and to whom, regardless of how haproxy.cfg expresses it. Each `pulumi up` stores it for
 * the next preview, so the property names must not change.
 */
export interface ServedSite {
  /** The first route that matches a request applies. */
  routes: ServedRoute[];
  services: Record<string, ServedService>;
  certificates: Record<string, ServedCertificate>;
  clients: {
    /** Concurrent connections per client. 0 if the release that was deployed had no such setting. */
    connections: number;
    /** The networks that are exempt from `connections`. */
    unlimited: string[];
    acceptProxyFrom: string[];
    /** The buffer space for a request's headers. Absent for HAProxy's default. */
    headerBytes?: number | undefined;
  };
  /** A digest of the configuration that the operator wrote, whose effect is unknown. */
  handwritten: string;
}

export interface ServedRoute extends RequestMatch {
  scheme: "http" | "https" | "tcp";
  addresses: string[];
  port: number;
  /** Absent if the route redirects to HTTPS. */
  service?: string | undefined;
  /** The names of all certificates on the route's addresses and port. */
  certificates: string[];
}

export interface ServedService {
  /** The addresses of the application servers. */
  servers: string[];
  /** How the load balancers talk to those servers, such as `["TLS to app.example.com", "HTTP/2"]`. */
  protocol: string[];
  allow?: string[] | undefined;
  deny: string[];
  /** During maintenance, the networks that still reach the application. */
  maintenanceAllow?: string[] | undefined;
  needsPassword: boolean;
  trustedProxies: string[];
  redirects: { host?: string | undefined; path?: string | undefined; target: string }[];
  statsPath?: string | undefined;
  rateLimit?: { requests: number; period: number; exempt: string[] } | undefined;
  /** Timeouts in seconds, and numbers of connections. */
  limits: Partial<Record<"server" | "tunnel" | "queue" | "uploads" | "connectionsPerServer", number | undefined>>;
}

export interface ServedCertificate {
  /** The DNS names and IP addresses. Absent if the release that was deployed did not record them. */
  names?: string[];
  kind?: "acme" | "self-signed";
}

export function planServedSite({ loadBalancers, certificates, acmeCertificates = [] }: Plan): ServedSite {
  const { haproxy } = loadBalancers[0]!;
  const ownConfigs = loadBalancers.flatMap(({ ownConfig }) => ownConfig ?? []);
  if (ownConfigs.length > 0)
    return describeOwnConfigSite(
      ownConfigs.flatMap(({ listeners }) => listeners),
      ownConfigs.flatMap(({ files }) => files.map(({ text }) => text)),
    );
  const frontends = haproxy.frontends.filter(({ limits }) => limits);
  const names = frontends.flatMap(({ rules }) => rules.map(({ service }) => service));
  const backends = haproxy.backends.filter(({ name }) => names.includes(name));
  return {
    routes: frontends.flatMap(listRoutes),
    services: Object.fromEntries(backends.map((backend) => [backend.name, describeService(backend)])),
    certificates: Object.fromEntries([
      ...certificates.map(({ name, certificate }) => [name, describeCertificate(certificate)] as const),
      ...acmeCertificates.map(({ name, domains }) => [name, { names: domains, kind: "acme" }] as const),
    ]),
    clients: {
      connections: frontends[0]?.limits?.perClient ?? 0,
      unlimited: frontends[0]?.limits?.unlimited ?? [],
      acceptProxyFrom: frontends[0]?.acceptProxyFrom ?? [],
      headerBytes: haproxy.buffer && haproxy.buffer.size - haproxy.buffer.reserve,
    },
    handwritten: digestHandwritten(listExtraLines(haproxy)),
  };
}

/** Removes duplicates, and undefined properties, which the state does not store. */
export function listDistinctSites(sites: readonly ServedSite[]): ServedSite[] {
  const stored = JSON.parse(JSON.stringify(sites)) as ServedSite[];
  return stored.filter((site, index) => stored.findIndex((each) => isDeepStrictEqual(each, site)) === index);
}

/** Of the operator's own files, only the endpoints on which HAProxy listens are known. */
function describeOwnConfigSite(listeners: { address: string; port: number }[], files: string[]): ServedSite {
  const unique = new Map(listeners.map((each) => [`${each.address} ${each.port}`, each]));
  return {
    routes: [...unique.values()].map(({ address, port }) => ({
      scheme: "tcp",
      addresses: [address],
      port,
      certificates: [],
    })),
    services: {},
    certificates: {},
    clients: { connections: 0, unlimited: [], acceptProxyFrom: [] },
    handwritten: digestHandwritten(files.map((text) => stripComments(text.split("\n")).join("\n"))),
  };
}

/** Hashes lines or whole files, in any order. */
function digestHandwritten(texts: readonly string[]): string {
  return createHash("sha256")
    .update(sortUnique(stripComments(texts)).join("\n"))
    .digest("hex")
    .slice(0, 16);
}

function stripComments(lines: readonly string[]): string[] {
  return lines.map((line) => line.trim()).filter((line) => line !== "" && !line.startsWith("#"));
}

/** The name of the certificate that is installed at this path. */
function parseCertificateName(path: string): string {
  return path.replace(/^.*\/|\.pem$/g, "");
}

function listRoutes({ scheme, binds, rules }: Frontend): ServedRoute[] {
  const everywhere = { addresses: binds.map(({ address }) => address), port: binds[0]!.port };
  return rules
    .flatMap(splitOffDefaultRedirect)
    .map(({ destinations: { addresses, port } = everywhere, match, action }) => ({
      scheme: scheme ?? "tcp",
      addresses,
      port,
      ...match,
      service: "backend" in action ? action.backend : undefined,
      certificates: sortUnique(
        binds
          .filter((bind) => bind.port === port && addresses.includes(bind.address))
          .flatMap(({ certificate, otherCertificates = [] }) => [certificate ?? [], otherCertificates].flat())
          .map(parseCertificateName),
      ),
    }));
}

/** Precedes a rule with rules for the host names that it redirects by default. */
function splitOffDefaultRedirect(rule: RoutingRule): RoutingRule[] {
  const { defaultRedirect, match: { path, ...site } = {} } = rule;
  if (!defaultRedirect) return [rule];
  const { names, port } = defaultRedirect;
  const hosts = (site.names ?? names).filter(
    (host) => certificateCoversHost(names, host) && matchesRequest(site, host, "/"),
  );
  const matches = hosts.length > 0 ? listRequestMatches({ hosts, paths: path === undefined ? [] : [path] }) : [];
  return [...matches.map((match) => ({ ...rule, match, action: { redirectToHttps: port } })), rule];
}

function describeService(backend: Backend): ServedService {
  const { options = {}, servers } = backend;
  return {
    servers: servers.map(({ address }) => address),
    protocol: describeProtocol(options.serverTls?.host, options.grpc === true, options.sendProxy),
    allow: options.allow,
    deny: options.deny ?? [],
    maintenanceAllow: options.maintenance ? (options.maintenanceAllow ?? []) : undefined,
    needsPassword: options.hasBasicAuth === true,
    trustedProxies: backend.headers?.trustedProxies ?? [],
    redirects: (options.redirects ?? []).map(({ host, path, location, prefix }) => ({
      host: host?.toLowerCase(),
      path: path?.replace(/(?<=.)\/+$/, ""),
      target: location ?? prefix!.replace(/\b\/$/, ""),
    })),
    statsPath: options.statsPath,
    rateLimit: options.rateLimit && { ...options.rateLimit, exempt: backend.rateLimitExempt ?? [] },
    limits: {
      server: backend.serverTimeout ?? HAPROXY_TIMERS.server,
      tunnel: backend.tunnelTimeout ?? HAPROXY_TIMERS.tunnel,
      queue: backend.queueTimeout ?? HAPROXY_TIMERS.queue,
      uploads: backend.uploads?.perClient,
      connectionsPerServer: servers[0]?.maxConnections,
    },
  };
}

function describeProtocol(tlsHost: string | undefined, isHttp2: boolean, proxy: string | undefined): string[] {
  return [tlsHost && `TLS for ${tlsHost}`, isHttp2 && "HTTP/2", proxy && `PROXY protocol ${proxy}`].filter(
    (each) => typeof each === "string",
  );
}

function describeCertificate(pem: string): ServedCertificate {
  const certificate = parseCertificates(pem)[0]!;
  return {
    names: certificate.subjectAltName?.toLowerCase().match(/(?<=dns:|ip address:)[^,]+/g) ?? [],
    ...(certificate.issuer === certificate.subject && { kind: "self-signed" }),
  };
}

function listExtraLines({ extraLines = {}, frontends, backends }: HaproxyPlan): string[] {
  return [
    ...Object.values(extraLines),
    ...frontends.map((each) => each.extraLines),
    ...backends.map(({ options }) => options?.extraLines?.backend),
  ].flatMap((lines) => lines ?? []);
}
