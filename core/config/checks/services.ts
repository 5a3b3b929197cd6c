import { readRange } from "../addresses";
import type { Problem } from "../problems";
import { checkRouting, overlap } from "./routing";
import { isGiven, names, sortedEntries, type Draft } from "../schema/draft";
import { listNames, nearest, pathText, quote } from "../schema/messages";

type DraftService = NonNullable<NonNullable<Draft["services"]>[string]>;

/** Ports that the load balancers themselves listen on. */
const TAKEN = new Map([
  [22, "SSH"],
  [8404, "haproxy's metrics"],
]);

const PORT_KEYS = ["http", "https", "tcp"] as const;

/** All other keys are HTTP's. */
const TCP_KEYS = ["maxConnectionsPerServer", "servers", "tcp", "timeouts", "vips"];

export function* checkServices(draft: Draft): Generator<Problem> {
  if (!draft.services) return;
  const services = sortedEntries(draft.services);
  if (services.length === 0) {
    yield {
      path: "services",
      cause: "is empty; a cluster needs at least one service",
      mend: "write for example `web: { http: 80, servers: app }`",
    };
  }
  for (const [name, service] of services) {
    if (!service) continue;
    const path = (key: string) => pathText(["services", name, key]);
    yield* checkKind(pathText(["services", name]), service);
    yield* checkReferences(path, service, draft);
    yield* checkRouting(path, service);
    yield* checkHealth(path("healthCheck"), service.healthCheck);
    yield* checkProxies(path("trustedProxies"), service);
  }
}

/** Either HTTP, HTTPS or both, or plain TCP. */
function* checkKind(path: string, service: DraftService): Generator<Problem> {
  const [http, https, tcp] = [isGiven(service, "http"), isGiven(service, "https"), isGiven(service, "tcp")];
  if (!http && !https && !tcp) {
    yield { path, cause: "listens on no port", mend: "write `http`, `https` or both, or `tcp`, each with its port" };
    return;
  }
  if (tcp) {
    for (const key of names(service).filter((each) => !TCP_KEYS.includes(each))) {
      yield {
        path: `${path}.${key}`,
        cause: "belongs to HTTP, but this service is plain TCP (`tcp`)",
        mend: `remove \`${key}\`, or make a second service of it`,
      };
    }
    if (isGiven(service.timeouts, "server")) {
      yield {
        path: `${path}.timeouts.server`,
        cause: "is for answers in HTTP, but this service is plain TCP (`tcp`)",
        mend: "write `tunnel`: how long a connection may be silent",
      };
    }
    return;
  }
  if (https && !isGiven(service, "certificate")) {
    yield {
      path: `${path}.certificate`,
      cause: "is missing; HTTPS needs one",
      mend: "name a certificate of `certificates`, for example `certificate: www`",
    };
  }
  if (service.redirect === true && !(http && https)) {
    yield {
      path: `${path}.redirect`,
      cause: `leads from HTTP to HTTPS, but the service has no \`${http ? "https" : "http"}\``,
      mend: `add \`${http ? "https: 443" : "http: 80"}\`, or remove \`redirect\``,
    };
  }
}

function* checkHealth(at: string, given: DraftService["healthCheck"]): Generator<Problem> {
  const { path, host } = typeof given === "string" ? { path: given } : (given ?? {});
  if (path !== undefined && !/^\/[A-Za-z0-9._~/?=&%+,:@-]{0,200}$/.test(path)) {
    yield {
      path: typeof given === "string" ? at : `${at}.path`,
      cause: `${quote(path)} can't be the path of a URL`,
      mend: "write a path that begins with /, without spaces or quotes, for example /healthz",
    };
  }
  if (host !== undefined && !/^([A-Za-z0-9._-]{1,253}|\[[0-9A-Fa-f:.]+\])(:\d{1,5})?$/.test(host)) {
    yield {
      path: `${at}.host`,
      cause: `${quote(host)} can't be the host of a URL`,
      mend: "write the name that clients ask for, for example www.example.com",
    };
  }
}

function* checkProxies(path: string, { trustedProxies = [] }: DraftService): Generator<Problem> {
  for (const [index, text] of trustedProxies.entries()) {
    const network = yield* readRange(`${path}[${index}]`, text);
    if (network?.prefixLength !== 0) continue;
    yield {
      path: `${path}[${index}]`,
      cause: "is everybody, so any client could say that it is another one",
      mend: "list the networks that the proxies in front connect from, as their operator publishes them",
    };
  }
}

export function* checkClients({ clients }: Draft): Generator<Problem> {
  for (const [index, text] of (clients?.unlimited ?? []).entries())
    yield* readRange(`clients.unlimited[${index}]`, text);
}

type Names = Record<string, unknown> | undefined;

function* checkReferences(path: (key: string) => string, service: DraftService, draft: Draft): Generator<Problem> {
  const vips = typeof service.vips === "string" ? [service.vips] : service.vips;
  if (vips?.length === 0) {
    yield {
      path: path("vips"),
      cause: "is empty, so nobody could reach the service",
      mend: "name at least one VIP, or leave the line out to mean all of them",
    };
  }
  for (const [index, name] of (vips ?? []).entries()) {
    yield* checkReference(
      typeof service.vips === "string" ? path("vips") : `${path("vips")}[${index}]`,
      name,
      "vips",
      draft.vips,
    );
  }
  yield* checkReference(path("certificate"), service.certificate, "certificates", draft.certificates);
  yield* checkReference(path("servers"), service.servers, "appServers", draft.appServers);
  if (!isGiven(service, "servers") && draft.appServers && names(draft.appServers).length > 1) {
    yield {
      path: path("servers"),
      cause: "is missing, and there is more than one group to choose from",
      mend: `name one of ${listNames(names(draft.appServers))}`,
    };
  }
}

function* checkReference(path: string, name: string | undefined, map: string, known: Names): Generator<Problem> {
  if (name === undefined || !known || Object.hasOwn(known, name)) return;
  const candidates = names(known);
  // A stack without any VIP or group is reported as that, once.
  if (candidates.length === 0 && map !== "certificates") return;
  const meant = nearest(name, candidates);
  yield {
    path,
    cause: `${quote(name)} is not under \`${map}\``,
    mend:
      meant !== undefined
        ? `did you mean \`${meant}\`?`
        : candidates.length > 0
          ? `name one of ${listNames(candidates)}`
          : `add it under \`${map}\``,
  };
}

export function* checkPorts(draft: Draft): Generator<Problem> {
  const owners: Owners = new Map();
  for (const [name, service] of sortedEntries(draft.services)) {
    if (!service) continue;
    if (service.http !== undefined && service.http === service.https) {
      yield {
        path: `services.${name}.https`,
        cause: `${service.https} is the service's port for HTTP too`,
        mend: "give HTTP and HTTPS different ports, usually 80 and 443",
      };
    }
    for (const key of PORT_KEYS) {
      const port = service[key];
      if (port === undefined || (key === "https" && port === service.http)) continue;
      const path = `services.${name}.${key}`;
      yield* checkTaken(path, port);
      yield* checkClash({ path, key, service }, port, vipsOf(service, draft), owners);
    }
  }
  for (const key of ["port", "readPort"] as const) {
    const port = draft.database?.[key];
    if (port !== undefined) yield* checkTaken(`database.${key}`, port);
  }
}

function* checkTaken(path: string, port: number): Generator<Problem> {
  const user = TAKEN.get(port);
  if (user !== undefined)
    yield { path, cause: `${port} is taken on every load balancer, by ${user}`, mend: "choose another port" };
}

/** Who listens where. */
interface Owner {
  path: string;
  key: (typeof PORT_KEYS)[number];
  service: DraftService;
}

/** By VIP and port. */
type Owners = Map<string, Owner[]>;

/** Services of HTTP may share a port, if requests tell them apart. One message per pair of services, however many VIPs they share. */
function* checkClash(one: Owner, port: number, vips: string[], owners: Owners): Generator<Problem> {
  const clashes = new Map<Owner, string[]>();
  for (const vip of vips) {
    const others = owners.get(`${vip}:${port}`) ?? [];
    owners.set(`${vip}:${port}`, [...others, one]);
    const clash = others.find(({ key, service }) => key !== one.key || key === "tcp" || overlap(service, one.service));
    if (clash) clashes.set(clash, [...(clashes.get(clash) ?? []), vip]);
  }
  for (const [{ path, key }, shared] of clashes) {
    const apart = key === one.key && key !== "tcp" ? ", or tell them apart by `hosts` or `paths`" : "";
    yield {
      path: one.path,
      cause: `${port} is the port of \`${path}\` already, on VIP ${shared.map((vip) => `\`${vip}\``).join(", ")}`,
      mend: `give one of them another port, or another VIP${apart}`,
    };
  }
}

/** The VIPs a service listens on, as far as they are known; all of them unless it says otherwise. */
function vipsOf(service: DraftService, draft: Draft): string[] {
  if (!isGiven(service, "vips")) return names(draft.vips);
  const given = typeof service.vips === "string" ? [service.vips] : (service.vips ?? []);
  return [...new Set(given.filter((name): name is string => name !== undefined))].sort();
}
