import { sortUnique } from "../../../base/collections.ts";
import { parseNetwork } from "../../../config/ip.ts";
import type { HttpService, Service, Spec, TcpService } from "../../../config/spec.ts";
import type { DatabaseCluster } from "../../database/cluster.ts";
import { hasAccessRules, isRestricted, planAccessGuards, planPathClaim } from "./accessGuards.ts";
import { planAccessLogDays } from "./accessLog.ts";
import { planDatabaseBackends, planDatabaseFrontends, planHaproxyPeers } from "./databaseProxies.ts";
import {
  type Backend,
  type Bind,
  certificatePath,
  type ConnectionLimits,
  type Frontend,
  type HaproxyPlan,
  type MetricsListener,
  METRICS_PORT,
  type RoutingRule,
} from "./haproxy.ts";
import { planClientHeaders } from "./headers.ts";
import { planHttpCheck } from "./health.ts";
import { planDefaultHttpsRedirect } from "./httpsRedirect.ts";
import { type HaproxyFeatures, DAEMON_FEATURES_BY_OS_RELEASE } from "./osReleases.ts";
import { compareBySpecificity, listRequestMatches } from "./routing.ts";
import type { BackendServer, LoadBalancer, ServersByRole } from "../../../plan/servers.ts";
import { HAPROXY_TIMERS, HTTP_CHECK_DEFAULTS, STORE_CHECK_INTERVAL } from "./timers.ts";
import { getStoreBackendName, getStoreDefinition } from "../../store/stores.ts";
import { HAPROXY_AGENT_PORT } from "../../app/agent.ts";
import { planBackendServer, planBufferSize, planConnectionReuse, planSessionCookie } from "./backendOptions.ts";

export function planHaproxy(
  spec: Spec,
  node: LoadBalancer,
  servers: ServersByRole,
  database: DatabaseCluster | undefined,
): HaproxyPlan {
  const release = DAEMON_FEATURES_BY_OS_RELEASE[node.release].haproxy;
  const accessLogDays = planAccessLogDays(spec, node);
  const backends = spec.services.map((service) =>
    planServiceBackend(spec, service, servers, { release, accessLogDays }),
  );
  const serverTimeouts = backends.map(({ serverTimeout = 0 }) => serverTimeout);
  const peers = database && planHaproxyPeers(database, node, servers.balancers);
  const { maxHeaderSize, normalizePaths, extraLines } = spec.haproxy;
  const buffer = planBufferSize(spec.services, maxHeaderSize);
  return {
    release,
    ...(accessLogDays !== undefined && { accessLogDays }),
    normalizesPaths: normalizePaths && release.supportsBackendOptions && spec.services.some(hasPathRule),
    ...(spec.services.some(isProtectedPath) && { refusesAmbiguousPaths: true }),
    ...(buffer && { buffer }),
    ...(extraLines && { extraLines }),
    ...(peers && { peers }),
    abortOnClose: spec.clients.abortOnClose,
    frontends: [
      ...withConnectionLimits(
        spec,
        [...planHttpFrontends(spec, backends, servers.apps), ...planTcpFrontends(spec)],
        release,
      ),
      ...(database ? planDatabaseFrontends(database) : []),
      ...spec.stores.map(({ name }) => planStoreFrontend(spec, name)),
    ],
    backends: [
      ...backends,
      ...(database ? planDatabaseBackends(database) : []),
      ...spec.stores.map((store) => planStoreBackend(store, servers)),
    ],
    metrics: planMetricsListener(spec, node),
    timers: { ...HAPROXY_TIMERS, hardStopAfter: Math.max(HAPROXY_TIMERS.hardStopAfter, ...serverTimeouts) },
  };
}

function isProtectedPath(service: Service): boolean {
  return service.kind === "http" && service.paths.length > 0 && hasAccessRules(service);
}

function hasPathRule(service: Service): boolean {
  const redirects = service.options?.redirects ?? [];
  return service.kind === "http" && (service.paths.length > 0 || redirects.some(({ path }) => path !== undefined));
}

/**
 * haproxy's Prometheus exporter listens on an external address only if `monitoring.from` has a network of that address
 * family.
 */
function planMetricsListener({ monitoring: { from } }: Spec, { internal, external }: LoadBalancer): MetricsListener {
  const ipv4 = from.some((network) => parseNetwork(network)!.family === "ipv4");
  const ipv6 = from.some((network) => parseNetwork(network)!.family === "ipv6");
  return {
    address: internal,
    port: METRICS_PORT,
    external: [...(ipv4 ? [external.ipv4] : []), ...(ipv6 && external.ipv6 !== undefined ? [external.ipv6] : [])],
    from,
  };
}

/** haproxy's total connection capacity: half of `fd-hard-limit`, or else the global `maxconn`. */
const CONNECTION_CAPACITY = { byDescriptors: 25_000, byNumber: 20_000 };

/**
 * The public frontends share 80% of haproxy's connection capacity equally, so that connections remain for the database
 * and the metrics.
 */
function withConnectionLimits(
  spec: Spec,
  frontends: Omit<Frontend, "limits">[],
  { fdHardLimit }: HaproxyFeatures,
): Frontend[] {
  const capacity = fdHardLimit ? CONNECTION_CAPACITY.byDescriptors : CONNECTION_CAPACITY.byNumber;
  const { acceptProxyFrom = [] } = spec.haproxy;
  const limits: ConnectionLimits = {
    total: Math.floor((capacity * 0.8) / frontends.length),
    perClient: spec.clients.connections,
    unlimited: [...listNetworksExemptFromLimits(spec), ...acceptProxyFrom],
  };
  return frontends.map((front) => ({
    ...front,
    isPublic: true,
    limits,
    ...(acceptProxyFrom.length > 0 && { acceptProxyFrom }),
  }));
}

/** The networks that are exempt from per-client limits, because many clients share one address there. */
function listNetworksExemptFromLimits({ clients, services }: Spec): string[] {
  const proxies = services.flatMap((service) => (service.kind === "http" ? service.trustedProxies : []));
  return sortUnique([...clients.unlimited, ...proxies]);
}

function planHttpFrontends(spec: Spec, backends: Backend[], apps: BackendServer[]): Frontend[] {
  const toServers = ({ name }: HttpService): RoutingTarget => ({ action: { backend: name } });
  const toHttpsOrServers = (service: HttpService): RoutingTarget => {
    if (service.redirect) return { action: { redirectToHttps: service.https!.port } };
    const defaultRedirect = planDefaultHttpsRedirect(spec, service);
    return { ...toServers(service), ...(defaultRedirect && { defaultRedirect }) };
  };
  const planRouting = (members: HttpService[], port: (service: HttpService) => number, target: typeof toServers) => {
    const guards = planAccessGuards(spec, members, apps);
    const isGuarded = guards.length > 0;
    return { rules: planRoutingRules(spec, members, port, target, isGuarded), ...(isGuarded && { guards }) };
  };
  const services = spec.services.filter((service): service is HttpService => service.kind === "http");
  const plain = services.filter((service) => service.http !== undefined);
  const secure = services.filter((service) => service.https !== undefined);
  const { extraLines } = spec.haproxy;
  const frontends: Frontend[] = [];
  if (plain.length > 0) {
    frontends.push({
      name: "http-in",
      mode: "http",
      scheme: "http",
      ...(spec.acmeCertificates && { answersAcmeChallenges: true }),
      binds: mergeBinds(plain.flatMap((service) => planServiceBinds(spec, service, service.http!))),
      ...planClientTimeout(plain, backends),
      ...(extraLines?.http && { extraLines: extraLines.http }),
      ...planRouting(plain, (service) => service.http!, toHttpsOrServers),
    });
  }
  if (secure.length > 0) {
    frontends.push({
      name: "https-in",
      mode: "http",
      scheme: "https",
      // A CDN that enforces HTTPS redirects the CA's request.
      ...(spec.acmeCertificates && { answersAcmeChallenges: true }),
      binds: mergeBinds(
        secure.toSorted(compareCatchAllFirst).flatMap((service) =>
          planServiceBinds(spec, service, service.https!.port).map((bind) => ({
            ...bind,
            certificate: certificatePath(service.https!.certificate),
          })),
        ),
      ),
      ...planClientTimeout(secure, backends),
      ...(extraLines?.https && { extraLines: extraLines.https }),
      ...planRouting(secure, (service) => service.https!.port, toServers),
    });
  }
  return frontends;
}

/** Sorts services without `hosts` first, so that their certificate is the default for unknown host names. */
function compareCatchAllFirst(a: HttpService, b: HttpService): number {
  return Number(a.hosts.length > 0) - Number(b.hosts.length > 0);
}

/** Merges binds with the same address and port into one that has all their certificates. */
function mergeBinds(binds: Bind[]): Bind[] {
  const found = new Map<string, Bind>();
  for (const bind of binds) {
    const key = `${bind.address} ${bind.port}`;
    const first = found.get(key);
    const known = [first?.certificate, ...(first?.otherCertificates ?? [])];
    if (!first) found.set(key, bind);
    else if (bind.certificate !== undefined && !known.includes(bind.certificate))
      found.set(key, { ...first, otherCertificates: [...(first.otherCertificates ?? []), bind.certificate] });
  }
  return [...found.values()].map((bind, index) =>
    (bind.otherCertificates ?? []).length > MAX_INLINE_CERTIFICATES
      ? { ...bind, certificateList: `/etc/haproxy/certificates-${index + 1}.list` }
      : bind,
  );
}

/**
 * The maximum number of additional certificates on a `bind` line. haproxy reads at most 64 words per line, and each
 * certificate takes two.
 */
const MAX_INLINE_CERTIFICATES = 20;

/** Raises a frontend's client timeout to the longest server timeout of its services. */
function planClientTimeout(services: HttpService[], backends: Backend[]): Pick<Frontend, "clientTimeout"> {
  const used = backends.filter((backend) => services.some(({ name }) => name === backend.name));
  const longest = Math.max(...used.map(({ serverTimeout = 0 }) => serverTimeout));
  return longest > HAPROXY_TIMERS.client ? { clientTimeout: longest } : {};
}

type RoutingTarget = Pick<RoutingRule, "action" | "defaultRedirect">;

/** @param isGuarded whether the frontend has guards, which need every request to be assigned to a service */
function planRoutingRules<T extends Service & Pick<HttpService, "hosts" | "paths">>(
  spec: Spec,
  services: T[],
  port: (service: T) => number,
  target: (service: T) => RoutingTarget,
  isGuarded = false,
): RoutingRule[] {
  const routesByHostOrPath = isGuarded || services.some(({ hosts, paths }) => hosts.length + paths.length > 0);
  if (services.length === 1 && !routesByHostOrPath) return [{ service: services[0]!.name, ...target(services[0]!) }];
  const all = services.map((service) => ({
    service: service.name,
    ...(spec.haproxy.normalizePaths && isProtectedPath(service) && { protectsAliases: true as const }),
    destinations: { addresses: vipAddresses(spec, service), port: port(service) },
    ...target(service),
  }));
  if (!routesByHostOrPath) return all;
  return services
    .flatMap((service, index) =>
      listRequestMatches(service).map((match) => {
        const claim = match.path && isRestricted(service) && planPathClaim(spec, service, match.path);
        return { ...all[index]!, match, ...(claim && { claim }) };
      }),
    )
    .sort((a, b) => compareBySpecificity(a.match, b.match));
}

/** Plans one frontend per TCP service. Services that share an address and port by SNI also share a frontend. */
function planTcpFrontends(spec: Spec): Frontend[] {
  let groups: TcpService[][] = [];
  for (const service of spec.services.filter((each) => each.kind === "tcp")) {
    const overlapping = groups.filter((group) =>
      group.some(({ port, vips }) => port === service.port && vips.some((vip) => service.vips.includes(vip))),
    );
    groups = [...groups.filter((group) => !overlapping.includes(group)), [...overlapping.flat(), service]];
  }
  return groups.map((services) => {
    const extraLines = services.flatMap(({ options }) => options?.extraLines?.frontend ?? []);
    return {
      name: `${services[0]!.name}-in`,
      mode: "tcp",
      binds: mergeBinds(services.flatMap((service) => planServiceBinds(spec, service, service.port))),
      ...(extraLines.length > 0 && { extraLines }),
      rules: planRoutingRules(
        spec,
        services.map((service) => ({ ...service, hosts: service.sni ?? [], paths: [] })),
        ({ port }) => port,
        ({ name }) => ({ action: { backend: name } }),
      ),
    };
  });
}

function planStoreFrontend({ internal }: Spec, name: string): Frontend {
  const backend = getStoreBackendName(name);
  const { loginFilter } = getStoreDefinition(name);
  return {
    name: `${name}.in`,
    mode: loginFilter?.mode ?? "tcp",
    // Keeps pooled connections open. `timeout tunnel` applies neither to HTTP requests nor to filtered sessions.
    clientTimeout: HAPROXY_TIMERS.tunnel,
    ...(loginFilter && { loginFilter }),
    binds: [{ address: internal.vip, port: getStoreDefinition(name).port }],
    rules: [{ service: name, action: { backend } }],
  };
}

function planStoreBackend({ name, settings }: Spec["stores"][number], { stores }: ServersByRole): Backend {
  const { healthCheckSteps: check, port, loginFilter, pingCommand } = getStoreDefinition(name);
  const silence = getStoreDefinition(name).checkTimeoutSeconds?.(settings);
  return {
    name: getStoreBackendName(name),
    mode: loginFilter?.mode ?? "tcp",
    serverTimeout: HAPROXY_TIMERS.tunnel,
    waitsFor: pingCommand ? { until: "elected writer", command: pingCommand } : { until: "any server" },
    check: {
      kind: "dialogue",
      steps: check,
      inter: STORE_CHECK_INTERVAL,
      ...(silence !== undefined && { timeout: silence / HAPROXY_TIMERS.fall }),
    },
    servers: stores
      .filter(({ store }) => store === name)
      .map((node, index) => ({ name: node.hostname, address: node.internal, port, backup: index > 0 })),
  };
}

function planUploadLimits(
  spec: Spec,
  { maxUploadsPerClient: perClient, maxConnectionsPerServer }: HttpService,
  { supportsWaitForBody }: HaproxyFeatures,
): Pick<Backend, "uploads"> {
  if (!supportsWaitForBody || (perClient === undefined && typeof maxConnectionsPerServer !== "number")) return {};
  return { uploads: { ...(perClient !== undefined && { perClient }), unlimited: listNetworksExemptFromLimits(spec) } };
}

/**
 * Plans how haproxy drains an application server. A server that is about to stop reports this through haproxy's agent
 * check. The server then refuses connections, in case a load balancer missed the report.
 *
 * If the other servers are at their connection limit, only the refusing server has free slots, so it gets every retry
 * and the whole queue. It must therefore be marked down before a request runs out of retries. With a single server,
 * retrying it is better.
 */
function planDrainSettings(apps: BackendServer[]): Pick<Backend, "errorLimit" | "agent"> {
  const managed = apps.filter(({ capacity }) => capacity !== undefined);
  return managed.length > 1
    ? { errorLimit: HAPROXY_TIMERS.retries - 1, agent: { port: HAPROXY_AGENT_PORT, inter: HAPROXY_TIMERS.inter } }
    : {};
}

/** Plans how an HTTP service uses the queues on its servers. `maxConnectionsPerServer` replaces them. */
function planServerQueue(
  { maxConnectionsPerServer, timeouts: { server = HAPROXY_TIMERS.server, queue } }: HttpService,
  apps: BackendServer[],
): Pick<Backend, "serverQueue" | "serverTimeout"> {
  if (!apps.some(({ proxy }) => proxy)) return {};
  if (maxConnectionsPerServer !== undefined) return { serverQueue: "skipped" };
  // To the load balancer, the wait in a server's queue is part of the response time.
  return { serverQueue: "used", ...(queue !== undefined && { serverTimeout: server + queue }) };
}

/**
 * The algorithm for servers with a connection limit. While requests are queued, `roundrobin` queues each new one
 * without looking for a free server, so a server that returns from a drain would stay idle.
 */
const BALANCE_WITH_QUEUE = "leastconn";

/** gRPC reports its errors with status 200, and sends many requests over one connection. */
function planOutlierDetection(
  { services }: Spec,
  { options = {}, ...service }: Service,
  check: Backend["check"],
  apps: BackendServer[],
  { supportsSetVarFmt }: HaproxyFeatures,
): Pick<Backend, "outliers"> {
  if (!supportsSetVarFmt || service.kind !== "http" || check.kind !== "http" || options.grpc || apps.length < 2)
    return {};
  const homePage = `${service.https ? "https" : "http"}://${check.host}/`;
  const group = services.find(({ servers }) => servers === service.servers)!.name;
  return { outliers: { group, ...(!options.serverTls && !options.sendProxy && { homePage }) } };
}

function planServiceBackend(
  spec: Spec,
  service: Service,
  { apps: all }: ServersByRole,
  { release, accessLogDays = 0 }: { release: HaproxyFeatures; accessLogDays: number | undefined },
): Backend {
  const apps = all.filter((app) => app.group === service.servers);
  const { server, tunnel, queue } = service.timeouts;
  const { options, maxConnectionsPerServer: maxConnections } = service;
  const sessionCookie = planSessionCookie(spec, service);
  const check = planServiceCheck(spec, service);
  return {
    name: service.name,
    mode: service.kind,
    check,
    balance:
      options?.balance ??
      (service.kind === "http" && typeof maxConnections !== "number" ? "roundrobin" : BALANCE_WITH_QUEUE),
    ...(service.kind === "http" && {
      headers: planClientHeaders(service, release, accessLogDays > 0),
      ...planConnectionReuse(service, apps, release),
      ...(release.supportsBackendOptions && { hasMaintenanceSwitch: true }),
      ...(service.https && { httpsPort: service.https.port }),
    }),
    ...(sessionCookie && { sessionCookie }),
    ...(options && { options }),
    ...(options?.rateLimit && { rateLimitExempt: spec.clients.unlimited }),
    ...(server !== undefined && { serverTimeout: server }),
    ...(tunnel !== undefined && { tunnelTimeout: tunnel }),
    ...planDrainSettings(apps),
    ...planOutlierDetection(spec, service, check, apps, release),
    ...(queue !== undefined && { queueTimeout: queue }),
    ...(service.kind === "http" && { ...planUploadLimits(spec, service, release), ...planServerQueue(service, apps) }),
    servers: apps.map((app) => ({
      ...planBackendServer(service, app, Boolean(sessionCookie ?? options?.cookie)),
      ...(typeof maxConnections === "number" && { maxConnections }),
    })),
  };
}

function planServiceCheck(spec: Spec, service: Service): Backend["check"] {
  if (service.tcpCheck === "none") return { kind: "none" };
  if (service.tcpCheck) return { kind: "tcp", ...HTTP_CHECK_DEFAULTS, ...service.tcpCheck };
  return service.kind === "http" ? planHttpCheck(spec, service) : { kind: "tcp" };
}

function planServiceBinds(spec: Spec, service: Service, port: number): Bind[] {
  return vipAddresses(spec, service).map((address) => ({ address, port }));
}

function vipAddresses(spec: Spec, service: Service): string[] {
  return spec.vips
    .filter((vip) => service.vips.includes(vip.name))
    .flatMap((vip) => [vip.ipv4, vip.ipv6])
    .filter((ip): ip is string => ip !== undefined);
}
