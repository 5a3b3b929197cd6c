import { sortUnique } from "../../../base/collections.ts";
import { readNetworkOrAddress } from "../../../config/addresses.ts";
import type { Problem } from "../../../config/problems.ts";
import { checkRouting, hasRouteConflict } from "./routing.ts";
import { hasKey, sortedKeys, sortedEntries, type PartialStackFile } from "../../../config/schema/draft.ts";
import { formatNameList, findClosestMatch, formatKeyPath, quote } from "../../../config/schema/messages.ts";

type PartialService = NonNullable<NonNullable<PartialStackFile["services"]>[string]>;

/** Maps each port that is already in use on every load balancer to the service that uses it. */
const RESERVED_LOAD_BALANCER_PORTS = new Map([
  [22, "SSH"],
  [8404, "HAProxy's metrics endpoint"],
]);

const PORT_KEYS = ["http", "https", "tcp"] as const;

/** The service keys that are valid for a TCP service. All others apply only to HTTP. */
const TCP_SERVICE_SETTINGS = [
  ...["maxConnectionsPerServer", "servers", "tcp", "timeouts", "vips", "sni", "healthCheck", "extraLines"],
  ...["balance", "weights", "backupServers", "serverTls", "sendProxy", "allow", "deny", "rateLimit"],
];

export function* checkServices(draft: PartialStackFile): Generator<Problem> {
  if (!draft.services) return;
  const services = sortedEntries(draft.services);
  if (services.length === 0) {
    yield {
      path: "services",
      cause: "is empty; a cluster needs at least one service",
      hint: "add a service, for example `web: { http: 80, servers: app }`",
    };
  }
  for (const [name, service] of services) {
    if (!service) continue;
    const path = (key: string) => formatKeyPath(["services", name, key]);
    yield* checkProtocol(formatKeyPath(["services", name]), service);
    yield* checkServiceReferences(path, service, draft);
    yield* checkRouting(path, service);
    yield* checkHealthCheckSettings(path("healthCheck"), service.healthCheck);
    yield* checkTrustedProxies(path("trustedProxies"), service.trustedProxies);
  }
}

/** Checks that a service is either HTTP and/or HTTPS, or plain TCP, and has only the keys of its protocol. */
function* checkProtocol(path: string, service: PartialService): Generator<Problem> {
  const [http, https, tcp] = [hasKey(service, "http"), hasKey(service, "https"), hasKey(service, "tcp")];
  if (!http && !https && !tcp) {
    yield { path, cause: "has no port to listen on", hint: "set a port in `http`, `https` or both, or in `tcp`" };
    return;
  }
  if (tcp) {
    for (const key of sortedKeys(service).filter((each) => !TCP_SERVICE_SETTINGS.includes(each))) {
      yield {
        path: `${path}.${key}`,
        cause: "applies only to HTTP, but this is a TCP service (`tcp`)",
        hint: `remove \`${key}\`, or move it to a separate HTTP service`,
      };
    }
    if (hasKey(service.timeouts, "server")) {
      yield {
        path: `${path}.timeouts.server`,
        cause: "applies only to HTTP responses, but this is a TCP service (`tcp`)",
        hint: "use `tunnel` to set the idle timeout of a TCP connection",
      };
    }
    return;
  }
  if (https && !hasKey(service, "certificate")) {
    yield {
      path: `${path}.certificate`,
      cause: "is missing; HTTPS requires a certificate",
      hint: "set it to the name of an entry in `certificates`, for example `certificate: www`",
    };
  }
  if (service.redirect === true && !(http && https)) {
    yield {
      path: `${path}.redirect`,
      cause: `redirects HTTP to HTTPS, but the service has no \`${http ? "https" : "http"}\` port`,
      hint: `add \`${http ? "https: 443" : "http: 80"}\`, or remove \`redirect\``,
    };
  }
}

function* checkHealthCheckSettings(keyPath: string, configured: PartialService["healthCheck"]): Generator<Problem> {
  if (configured === "tcp" || configured === "none") return;
  const { path, host } = typeof configured === "string" ? { path: configured } : (configured ?? {});
  if (path !== undefined && !/^\/[A-Za-z0-9._~/?=&%+,:@-]{0,200}$/.test(path)) {
    yield {
      path: typeof configured === "string" ? keyPath : `${keyPath}.path`,
      cause: `${quote(path)} is not a valid URL path`,
      hint: "use a path that starts with / and has no spaces or quotes, for example /healthz",
    };
  }
  if (host !== undefined && !/^([A-Za-z0-9._-]{1,253}|\[[0-9A-Fa-f:.]+\])(:\d{1,5})?$/.test(host)) {
    yield {
      path: `${keyPath}.host`,
      cause: `${quote(host)} is not a valid Host header`,
      hint: "use the host name that clients request, for example www.example.com",
    };
  }
}

export function* checkTrustedProxies(path: string, trustedProxies: (string | undefined)[] = []): Generator<Problem> {
  for (const [index, text] of trustedProxies.entries()) {
    const network = yield* readNetworkOrAddress(`${path}[${index}]`, text);
    if (network?.prefixLength !== 0) continue;
    yield {
      path: `${path}[${index}]`,
      cause: "trusts every address, so any client could spoof its IP address",
      hint: "list only the networks that your proxies connect from, as published by their operator",
    };
  }
}

export function* checkUnlimitedClientNetworks({ clients }: PartialStackFile): Generator<Problem> {
  for (const [index, text] of (clients?.unlimited ?? []).entries())
    yield* readNetworkOrAddress(`clients.unlimited[${index}]`, text);
}

type StackFileSectionByName = Record<string, unknown> | undefined;

function* checkServiceReferences(
  path: (key: string) => string,
  service: PartialService,
  draft: PartialStackFile,
): Generator<Problem> {
  const vips = typeof service.vips === "string" ? [service.vips] : service.vips;
  if (vips?.length === 0) {
    yield {
      path: path("vips"),
      cause: "is empty, so the service would be unreachable",
      hint: "list at least one VIP, or remove the key to use all VIPs",
    };
  }
  for (const [index, name] of (vips ?? []).entries()) {
    yield* checkNameIsDefined(
      typeof service.vips === "string" ? path("vips") : `${path("vips")}[${index}]`,
      name,
      "vips",
      draft.vips,
    );
  }
  yield* checkNameIsDefined(path("certificate"), service.certificate, "certificates", draft.certificates);
  yield* checkNameIsDefined(path("servers"), service.servers, "appServers", draft.appServers);
  if (!hasKey(service, "servers") && draft.appServers && sortedKeys(draft.appServers).length > 1) {
    yield {
      path: path("servers"),
      cause: "is missing; it is required when `appServers` has more than one group",
      hint: `use one of ${formatNameList(sortedKeys(draft.appServers))}`,
    };
  }
}

function* checkNameIsDefined(
  path: string,
  name: string | undefined,
  map: string,
  known: StackFileSectionByName,
): Generator<Problem> {
  if (name === undefined || !known || Object.hasOwn(known, name)) return;
  const candidates = sortedKeys(known);
  // An empty `vips` or `appServers` has its own error, so do not also report each reference to it.
  if (candidates.length === 0 && map !== "certificates") return;
  const suggestion = findClosestMatch(name, candidates);
  yield {
    path,
    cause: `${quote(name)} is not defined in \`${map}\``,
    hint:
      suggestion !== undefined
        ? `did you mean \`${suggestion}\`?`
        : candidates.length > 0
          ? `use one of ${formatNameList(candidates)}`
          : `add it under \`${map}\``,
  };
}

export function* checkPorts(draft: PartialStackFile): Generator<Problem> {
  const listeners: ListenersByEndpoint = new Map();
  for (const [name, service] of sortedEntries(draft.services)) {
    if (!service) continue;
    if (service.http !== undefined && service.http === service.https) {
      yield {
        path: `services.${name}.https`,
        cause: `${service.https} is already the service's HTTP port`,
        hint: "give HTTP and HTTPS different ports, usually 80 and 443",
      };
    }
    for (const key of PORT_KEYS) {
      const port = service[key];
      if (port === undefined || (key === "https" && port === service.http)) continue;
      const path = `services.${name}.${key}`;
      yield* checkReservedPort(path, port);
      yield* checkPortConflict({ path, key, service }, port, serviceVipNames(service, draft), listeners);
    }
  }
  for (const key of ["port", "readPort"] as const) {
    const port = draft.database?.[key];
    if (port !== undefined) yield* checkReservedPort(`database.${key}`, port);
  }
}

function* checkReservedPort(path: string, port: number): Generator<Problem> {
  const user = RESERVED_LOAD_BALANCER_PORTS.get(port);
  if (user !== undefined)
    yield { path, cause: `${port} is already used by ${user} on every load balancer`, hint: "choose a different port" };
}

/** A port that a service listens on, with the key that sets it. */
interface PortListener {
  path: string;
  key: (typeof PORT_KEYS)[number];
  service: PartialService;
}

/** Listeners, keyed by `VIP:port`. */
type ListenersByEndpoint = Map<string, PortListener[]>;

/**
 * Reports port conflicts. HTTP services may share a port if their `hosts` or `paths` differ, and TCP services if their
 * `sni` differs. Each pair of services is reported once, however many VIPs they share.
 */
function* checkPortConflict(
  listener: PortListener,
  port: number,
  vips: string[],
  listeners: ListenersByEndpoint,
): Generator<Problem> {
  const clashes = new Map<PortListener, string[]>();
  for (const vip of vips) {
    const others = listeners.get(`${vip}:${port}`) ?? [];
    listeners.set(`${vip}:${port}`, [...others, listener]);
    const clash = others.find(
      ({ key, service }) => key !== listener.key || hasRouteConflict(service, listener.service),
    );
    if (clash) clashes.set(clash, [...(clashes.get(clash) ?? []), vip]);
  }
  for (const [{ path, key }, shared] of clashes) {
    const routingHint = key === listener.key && key !== "tcp" ? ", or give them different `hosts` or `paths`" : "";
    yield {
      path: listener.path,
      cause: `port ${port} is already used by \`${path}\` on VIP ${shared.map((vip) => `\`${vip}\``).join(", ")}`,
      hint: `move one of the services to a different port or VIP${routingHint}`,
    };
  }
}

/** Returns the names of the VIPs that a service listens on, skipping invalid entries. The default is all VIPs. */
function serviceVipNames(service: PartialService, draft: PartialStackFile): string[] {
  if (!hasKey(service, "vips")) return sortedKeys(draft.vips);
  const configured = typeof service.vips === "string" ? [service.vips] : (service.vips ?? []);
  return sortUnique(configured.filter((name): name is string => name !== undefined));
}
