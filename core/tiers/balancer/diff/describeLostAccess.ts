import { sortUnique } from "../../../base/collections.ts";
import {
  containsNetwork,
  formatEndpoint,
  type Network,
  networksOverlap,
  nthSubnet,
  parseNetwork,
} from "../../../config/ip.ts";
import { toPublicAddress } from "../../../plan/addresses.ts";
import { HAPROXY_CONFIG_PATH } from "../../../hosts/ownConfigFiles.ts";
import type { Plan } from "../../../plan/plan.ts";
import { matchesRequest } from "../plan/routing.ts";
import {
  listDistinctSites,
  planServedSite,
  type ServedRoute,
  type ServedService,
  type ServedSite,
} from "../plan/servedSite.ts";
import type { Deployed } from "../../../state/deployed.ts";

/** A request that stands for all those that the old and the new routes treat alike. */
interface SampleRequest extends Pick<ServedRoute, "scheme" | "port"> {
  address: string;
  /** A name, `*.DOMAIN` for any other subdomain, or empty for any other name. */
  host: string;
  path: string;
}

/** Stands for the paths that no rule names. It differs from `/`, which can have a redirect of its own. */
const OTHER_PATH = "/ ";
const ALL_CLIENTS = ["0.0.0.0/0", "::/0"];
const MAX_LISTED = 6;

/**
 * Describes who loses access to what, by sending sample requests through what is served now and what the plan serves.
 * Empty if the plan only adds.
 */
export function describeLostAccess(plan: Plan, { configs, rollout }: Pick<Deployed, "configs" | "rollout">): string[] {
  if (!Object.values(configs).some((config) => config.has(HAPROXY_CONFIG_PATH))) return [];
  if (!rollout.served)
    return ["impact UNKNOWN, because the state does not record what is served; review `pulumi preview --diff`"];
  const after = planServedSite(plan);
  const lines = rollout.served.flatMap((before) =>
    listDistinctSites([before, after]).length === 1
      ? []
      : [...compareRoutes(plan, before, after), ...compareClientLimits(before, after)],
  );
  return [...new Set(lines)];
}

/** Returns one line per effect, with the URLs that it applies to. */
function compareRoutes(plan: Plan, before: ServedSite, after: ServedSite): string[] {
  const results = new Map(
    listSampleRequests(before, after).map((request) => [
      JSON.stringify(request),
      { request, effects: compareRequest(before, after, request) },
    ]),
  );
  const effectsOn = (request: SampleRequest): string[] | undefined => results.get(JSON.stringify(request))?.effects;
  const addresses = sortUnique(before.routes.flatMap((route) => route.addresses));
  const urlsByEffect = new Map<string, Set<string>>();
  for (const { request, effects = [] } of results.values())
    for (const effect of effects) {
      const broader = [
        ...(request.host === "" ? [] : [{ ...request, host: "" }]),
        ...(request.path === OTHER_PATH ? [] : [{ ...request, path: OTHER_PATH }]),
      ];
      const service = findRoute(before, request)!.service;
      if (broader.some((each) => effectsOn(each)?.includes(effect) && findRoute(before, each)!.service === service))
        continue;
      const isOnAllAddresses = addresses.every(
        (address) => effectsOn({ ...request, address })?.includes(effect) ?? true,
      );
      const url = formatUrl({ ...request, address: toPublicAddress(plan, request.address) }, isOnAllAddresses);
      urlsByEffect.set(effect, (urlsByEffect.get(effect) ?? new Set<string>()).add(url));
    }
  return [...urlsByEffect].map(([effect, urls]) => `${formatList([...urls])}: ${effect}`);
}

function listSampleRequests(before: ServedSite, after: ServedSite): SampleRequest[] {
  const routes = [...before.routes, ...after.routes];
  const services = [before, after].flatMap((site) => Object.values(site.services));
  const redirects = services.flatMap((service) => service.redirects);
  const hosts = sortUnique([
    "",
    ...routes.flatMap(({ names = [], domainSuffix }) => (domainSuffix === undefined ? names : `*${domainSuffix}`)),
    ...redirects.flatMap(({ host }) => host ?? []),
    ...Object.values(before.certificates).flatMap(({ names = [] }) => names),
  ]);
  const paths = sortUnique([
    OTHER_PATH,
    ...[...routes, ...redirects].flatMap(({ path }) => path ?? []),
    ...services.flatMap(({ statsPath }) => statsPath ?? []),
  ]);
  const endpoints = new Map(
    before.routes.flatMap(({ scheme, addresses, port }) =>
      addresses.map((address) => [`${address} ${port}`, { scheme, address, port }] as const),
    ),
  );
  return [...endpoints.values()].flatMap((endpoint) =>
    hosts.flatMap((host) =>
      (endpoint.scheme === "tcp" ? [OTHER_PATH] : paths).map((path) => ({ ...endpoint, host, path })),
    ),
  );
}

function findRoute({ routes }: ServedSite, request: SampleRequest): ServedRoute | undefined {
  const { scheme, address, port, host, path } = request;
  return routes.find(
    (route) =>
      route.scheme === scheme &&
      route.port === port &&
      route.addresses.includes(address) &&
      matchesRequest(route, host, path),
  );
}

/** Lists what gets worse for a request. Undefined if it is not served today. */
function compareRequest(before: ServedSite, after: ServedSite, request: SampleRequest): string[] | undefined {
  const [from, to] = [findRoute(before, request), findRoute(after, request)];
  if (!from) return undefined;
  if (!to) return ["NO LONGER SERVED"];
  const certificateEffects = compareCertificates(before, from, after, to, request.host);
  const [old, now] = [before.services[from.service ?? ""], after.services[to.service ?? ""]];
  if (!old) return certificateEffects;
  if (!now) return ["redirected to HTTPS"];
  const [oldTarget, target] = [findRedirect(old, request), findRedirect(now, request)];
  const effects = [...certificateEffects, ...compareAccess(old, now)];
  if (target !== undefined) return target === oldTarget ? effects : [...effects, `redirected to ${target}`];
  const showsStats = ({ statsPath }: ServedService): boolean => request.path.startsWith(statsPath ?? "\0");
  return [
    ...effects,
    ...keepIf(oldTarget !== undefined, `no longer redirected to ${oldTarget!}`),
    ...keepIf(now.needsPassword && !old.needsPassword, "clients without a password are REFUSED"),
    ...keepIf(showsStats(now) && !showsStats(old), "HAProxy's statistics page replaces the application's response"),
    ...compareServers(old, now),
    ...compareLimits(old, now),
  ];
}

function findRedirect({ redirects }: ServedService, { host, path }: SampleRequest): string | undefined {
  return redirects.find(
    (each) =>
      (each.host ?? host) === host &&
      (each.path === "/" ? path === "/" : matchesRequest({ path: each.path ?? "" }, host, path)),
  )?.target;
}

function compareCertificates(
  before: ServedSite,
  from: ServedRoute,
  after: ServedSite,
  to: ServedRoute,
  host: string,
): string[] {
  const [old, now] = [
    from.certificates.map((name) => before.certificates[name]!),
    to.certificates.map((name) => ({ name, ...after.certificates[name]! })),
  ];
  const covers = ({ names = [] }: { names?: string[] }): boolean =>
    names.includes(host) || names.includes(host.replace(/^[^.]+/, "*"));
  const [oldMatches, matches] = [old.filter(covers), now.filter(covers)];
  if (oldMatches.length === 0) return [];
  if (matches.length === 0) return ["the certificate no longer covers the name, so clients REJECT it"];
  if (oldMatches.every(({ kind }) => kind === "self-signed")) return [];
  if (matches.every(({ kind }) => kind === "self-signed"))
    return ["the new certificate is self-signed, so clients REJECT it"];
  // The load balancers keep a certificate until ACME has delivered one of the same name.
  const isPending = matches.every(({ name, kind }) => kind === "acme" && !from.certificates.includes(name));
  return keepIf(isPending, "clients REJECT the placeholder certificate until the ACME order completes");
}

function compareAccess(old: ServedService, now: ServedService): string[] {
  const allowed = (old.allow ?? ALL_CLIENTS).map(toNetwork);
  const shutOut = subtract(old.allow ?? ALL_CLIENTS, [...(now.allow ?? ALL_CLIENTS), ...old.deny]);
  const denied = subtract(now.deny, old.deny).filter((network) =>
    allowed.some((each) => networksOverlap(each, toNetwork(network))),
  );
  const inMaintenance = subtract(old.maintenanceAllow ?? ALL_CLIENTS, now.maintenanceAllow ?? ALL_CLIENTS);
  const exceptions = now.maintenanceAllow?.length ? ` outside ${formatList(now.maintenanceAllow)}` : "";
  const distrusted = subtract(old.trustedProxies, now.trustedProxies);
  const trusted = subtract(now.trustedProxies, old.trustedProxies);
  const hasAddressRules = Boolean(now.allow ?? now.maintenanceAllow) || now.deny.length > 0;
  return [
    ...keepIf(
      shutOut.length > 0,
      `clients ${old.allow ? `in ${formatList(shutOut)} but ` : ""}outside ${formatList(now.allow ?? [])} are REFUSED`,
    ),
    ...keepIf(denied.length > 0, `clients in ${formatList(denied)} are REFUSED`),
    ...keepIf(inMaintenance.length > 0, `all clients${exceptions} get the 503 MAINTENANCE page`),
    ...keepIf(
      distrusted.length > 0,
      `clients behind ${formatList(distrusted)} get the proxy's address, with its limits and access rules`,
    ),
    ...keepIf(
      trusted.length > 0 && hasAddressRules,
      `the access rules now apply to the clients behind ${formatList(trusted)}, instead of the proxy`,
    ),
  ];
}

function compareServers(old: ServedService, now: ServedService): string[] {
  if (old.servers.length > 0 && !now.servers.some((address) => old.servers.includes(address)))
    return [`answered by other servers (${formatList(now.servers)})`];
  return keepIf(
    old.protocol.join() !== now.protocol.join(),
    `requests FAIL unless the servers accept ${now.protocol.join(" and ") || "plain connections"}`,
  );
}

const LOWERED_LIMIT_EFFECTS: Record<keyof ServedService["limits"], (value: number) => string> = {
  server: (seconds) => `requests that take longer than ${seconds} s get 504`,
  tunnel: (seconds) => `WebSockets and TCP connections are closed after ${seconds} idle seconds`,
  queue: (seconds) => `requests that wait longer than ${seconds} s for a worker get 503`,
  uploads: (count) => `a client with more than ${count} uploads at once gets 429`,
  connectionsPerServer: (count) => `requests beyond ${count} per server wait, and get 503 if they wait too long`,
};

function compareLimits(old: ServedService, now: ServedService): string[] {
  const lowered = Object.entries(LOWERED_LIMIT_EFFECTS).flatMap(([key, describe]) => {
    const [from = Infinity, to = Infinity] = [old, now].map(({ limits }) => limits[key as keyof typeof limits]);
    return keepIf(to < from, describe(to));
  });
  if (!now.rateLimit) return lowered;
  const { requests, period, exempt } = now.rateLimit;
  const previous = old.rateLimit ?? { requests: Infinity, period, exempt };
  const isStricter = requests < previous.requests || requests / period < previous.requests / previous.period;
  const limited = subtract(previous.exempt, exempt);
  const clients = isStricter ? "clients" : `clients in ${formatList(limited)}`;
  return [
    ...lowered,
    ...keepIf(isStricter || limited.length > 0, `${clients} are REFUSED beyond ${requests} requests in ${period} s`),
  ];
}

/** Describes the changes that apply to all services. */
function compareClientLimits(before: ServedSite, after: ServedSite): string[] {
  const [old, now] = [before.clients, after.clients];
  const limited = subtract(old.unlimited, now.unlimited);
  const [proxied, direct] = [
    subtract(now.acceptProxyFrom, old.acceptProxyFrom),
    subtract(old.acceptProxyFrom, now.acceptProxyFrom),
  ];
  const isLowered = now.connections < old.connections;
  const limitEffects = [
    ...keepIf(
      isLowered || limited.length > 0,
      `clients${isLowered ? "" : ` in ${formatList(limited)}`} are REFUSED beyond ${now.connections} connections each`,
    ),
    ...keepIf(proxied.length > 0, `connections from ${formatList(proxied)} FAIL without a PROXY protocol header`),
    ...keepIf(direct.length > 0, `connections from ${formatList(direct)} FAIL if they send a PROXY protocol header`),
    ...keepIf(
      (now.headerBytes ?? 0) < (old.headerBytes ?? 0),
      "requests with headers larger than the new `haproxy.maxHeaderSize` are REFUSED",
    ),
  ];
  return [
    ...(Object.keys(after.services).length > 0 ? limitEffects.map((effect) => `all services: ${effect}`) : []),
    ...keepIf(
      before.handwritten !== after.handwritten,
      "impact UNKNOWN, because `extraLines` or the files of `ownConfig` change; review them with `pulumi preview --diff`",
    ),
  ];
}

/** Returns the networks that have an address outside all of `others`. */
function subtract(networks: readonly string[], others: readonly string[]): string[] {
  const listed = new Set(others);
  const unlisted = networks.filter((network) => !listed.has(network));
  const parsed = unlisted.length === 0 ? [] : others.map(toNetwork);
  return unlisted.filter((network) => !isCovered(toNetwork(network), parsed));
}

function isCovered(network: Network, others: readonly Network[]): boolean {
  const overlapping = others.filter((each) => networksOverlap(each, network));
  if (overlapping.length === 0) return false;
  if (overlapping.some((each) => containsNetwork(each, network))) return true;
  return [0n, 1n].every((half) => isCovered(nthSubnet(network, network.prefixLength + 1, half), overlapping));
}

function toNetwork(text: string): Network {
  return parseNetwork(text)!;
}

/** @param isOnAllAddresses whether a host name says enough, without the address */
function formatUrl({ scheme, address, port, host, path }: SampleRequest, isOnAllAddresses: boolean): string {
  const endpoint = formatEndpoint({ address: host || address, port });
  const authority = port === { http: 80, https: 443, tcp: 0 }[scheme] ? endpoint.replace(/:\d+$/, "") : endpoint;
  const url = `${scheme}://${authority}${scheme === "tcp" ? "" : path.trim()}`;
  return host === "" || isOnAllAddresses ? url : `${url} at ${address}`;
}

function formatList(items: readonly string[]): string {
  if (items.length <= MAX_LISTED + 1) return items.join(", ");
  return `${items.slice(0, MAX_LISTED).join(", ")} and ${items.length - MAX_LISTED} more`;
}

function keepIf(condition: boolean, effect: string): string[] {
  return condition ? [effect] : [];
}
