import type { BackendOptions, HaproxySettings } from "../schema/haproxy.ts";
import type { TcpHealthCheck } from "../../../config/spec.ts";
import type { StoreLoginFilter } from "../../store/store.ts";
import type { AccessGuard } from "./accessGuards.ts";
import type { ClientHeaders } from "./headers.ts";
import type { HttpCheck } from "./health.ts";
import type { DefaultHttpsRedirect } from "./httpsRedirect.ts";
import type { HaproxyFeatures } from "./osReleases.ts";
import { matchesRequest, type RequestMatch } from "./routing.ts";
import type { HaproxyTimers, TcpKeepalive } from "./timers.ts";
import type { TcpCheckStep } from "../../store/store.ts";

export interface HaproxyPlan {
  frontends: Frontend[];
  backends: Backend[];
  /** The features of this server's haproxy version. */
  release: HaproxyFeatures;
  metrics: MetricsListener;
  timers: HaproxyTimers;
  /** Whether haproxy aborts an HTTP request when its client disconnects (`option abortonclose`). */
  abortOnClose: boolean;
  /** The `peers` section of haproxy.cfg. Present if a backend has {@link Backend.stickyWriter}. */
  peers?: HaproxyPeers;
  /** Whether path conditions match the canonical form of a request's path. */
  normalizesPaths: boolean;
  /** Whether a path without a canonical form is refused, because it could bypass an access rule. */
  refusesAmbiguousPaths?: true;
  /** The days that the public frontends' access log is kept, or 0 for none. If absent, they log to the host's syslog. */
  accessLogDays?: number;
  /** `tune.bufsize` and `tune.maxrewrite`, in bytes. Absent if haproxy's defaults suffice. */
  buffer?: { size: number; reserve: number };
  extraLines?: Pick<HaproxySettings["extraLines"] & {}, "global" | "defaults" | "sections">;
}

/** The load balancers that synchronize their stick tables. */
export interface HaproxyPeers {
  /** This load balancer's own name in the haproxy `peers` section. */
  local: string;
  members: { name: string; address: string; port: number }[];
}

/**
 * Where haproxy's Prometheus exporter listens: on the internal `address`, and on the `external` addresses, which accept
 * only clients from the networks in `from`.
 */
export interface MetricsListener {
  address: string;
  port: number;
  external: string[];
  from: string[];
  /** The servers whose node exporters the networks in `from` may read through this listener. */
  servers?: { hostname: string; internal: string }[];
}

export interface Frontend {
  name: string;
  mode: "http" | "tcp";
  /** The URL scheme that the frontend serves. Absent in TCP mode. */
  scheme?: "http" | "https";
  /** Whether the frontend belongs to the stack's services, and not to the database or a store. */
  isPublic?: true;
  answersAcmeChallenges?: true;
  binds: Bind[];
  /** The frontend's `timeout client`, in seconds. Overrides the default in {@link HaproxyPlan.timers}. */
  clientTimeout?: number;
  /** Keeps clients from logging in to a data store's internal accounts. */
  loginFilter?: StoreLoginFilter;
  /**
   * TCP keepalive towards clients. Closes the connections of clients that have died, so that the database releases
   * their locks.
   */
  clientKeepalive?: TcpKeepalive;
  /** The limits on concurrent client connections. Only public frontends have them. */
  limits?: ConnectionLimits;
  /** The networks whose connections start with a PROXY protocol header. */
  acceptProxyFrom?: string[];
  extraLines?: string[];
  /**
   * The frontend's routing rules, applied in order. A rule without `destinations` matches all remaining requests. If
   * services share an address and port, every rule has a `match`, and a request that matches none gets a 404.
   */
  rules: RoutingRule[];
  guards?: AccessGuard[];
}

/** What a new client waits for during a failover, instead of being refused; see render/requestQueue.ts. */
export type ServerWait =
  | { until: "any server" }
  /** The writer must accept a connection, and reply to `command` if that is set. */
  | { until: "elected writer"; command?: string }
  | { until: "sticky writer"; statusPort: number }
  /** Every server that is up must answer on `statusPort`, or else accept a connection. */
  | { until: "readers"; statusPort?: number };

/** The limits on concurrent client connections to one haproxy frontend. */
export interface ConnectionLimits {
  /** The maximum number of concurrent connections from all clients together. Further connections wait. */
  total: number;
  /** The maximum concurrent connections from one IPv4 address or IPv6 /64. Further connections are refused. */
  perClient: number;
  /** Client networks that are exempt from the per-client connection limit. */
  unlimited: string[];
}

export interface Bind {
  address: string;
  port: number;
  /** Path of the PEM file with certificate, chain and key. */
  certificate?: string;
  /** Paths of the certificates for other host names, which the client selects with SNI. */
  otherCertificates?: string[];
  /** Path of a crt-list file with `otherCertificates`, if they are too many for the bind line. */
  certificateList?: string;
}

export interface RoutingRule {
  /** The name of the stack file service that this rule routes requests to. */
  service: string;
  destinations?: { addresses: string[]; port: number };
  match?: RequestMatch;
  /** Whether the service's access rules also apply to aliases of the path; see render/pathAliases.ts. */
  protectsAliases?: true;
  /** Exempts the aliases of the path from the guards of other services; see {@link AccessGuard.yieldsTo}. */
  claim?: string;
  /** A request that a proxy received over HTTPS is not redirected, and goes to the service's backend. */
  action: { backend: string } | { redirectToHttps: number };
  defaultRedirect?: DefaultHttpsRedirect;
}

/**
 * Protects application servers from slow uploads. A request occupies a worker thread while its body arrives. haproxy
 * buffers small bodies before it connects to a server.
 */
export interface UploadLimits {
  /** The maximum concurrent uploads from one client that are too large for haproxy to buffer. Unlimited if absent. */
  perClient?: number;
  /** Client networks that are exempt from the per-client upload limit. */
  unlimited: string[];
}

export interface Backend {
  name: string;
  mode: "http" | "tcp";
  check: HttpCheck | ({ kind: "tcp" } & TcpHealthCheck) | { kind: "none" } | DatabaseStatusCheck | StoreProtocolCheck;
  balance?: BackendOptions["balance"];
  /** The `http-reuse` strategy. If absent, each request gets a new server connection. */
  reuse?: Exclude<BackendOptions["httpReuse"], "never">;
  options?: BackendOptions;
  /** The service's HTTPS port, to which requests that need a password are redirected. */
  httpsPort?: number;
  /** The name of the cookie that keeps a visitor with a session on one server; see render/stickiness.ts. */
  sessionCookie?: string;
  /** Client networks that are exempt from the service's rate limit. */
  rateLimitExempt?: string[];
  /** How haproxy treats client-identifying headers such as X-Forwarded-For. Absent in TCP mode. */
  headers?: ClientHeaders;
  /** The protection against slow uploads. Set if the servers have a connection limit, or the service limits uploads. */
  uploads?: UploadLimits;
  /** The backend's server, tunnel and queue timeouts, in seconds. Each overrides {@link HaproxyPlan.timers}. */
  serverTimeout?: number;
  tunnelTimeout?: number;
  queueTimeout?: number;
  /** Whether requests wait in the queue of each server's own proxy. Absent if the servers have none. */
  serverQueue?: "used" | "skipped";
  /** The number of connection retries. Overrides the default in {@link HaproxyPlan.timers}. */
  retries?: number;
  /** A server is marked down after this many consecutive failed connections, without waiting for a health check. */
  errorLimit?: number;
  /** Set if `ha-cluster maintenance` can switch the service. */
  hasMaintenanceSwitch?: true;
  /** Set if a server that does worse than its peers is ejected; see outliers.pl. */
  outliers?: {
    /** The group's first service, which outlasts renaming it. A group's backends share their evidence and ejections. */
    group: string;
    /** The URL to probe if no other is known. Absent if the servers don't speak plain HTTP, and so can't be probed. */
    homePage?: string;
  };
  /** All load balancers send every connection to the same server, until that server fails. There is no failback. */
  stickyWriter?: boolean;
  waitsFor?: ServerWait;
  /** The agent check that reports a server's weight: its port, and its interval in seconds. */
  agent?: { port: number; inter: number };
  servers: {
    name: string;
    address: string;
    port: number;
    backup: boolean;
    weight?: number;
    /** The value of the stickiness cookie that selects this server. */
    cookie?: string;
    /** The server's `maxconn`: further requests wait in the queue. No limit if absent. */
    maxConnections?: number;
  }[];
}

/**
 * An HTTP health check that haproxy sends to a database node's status port. Intervals are in seconds; `fastInter`
 * applies after the first unexpected response.
 */
export interface DatabaseStatusCheck {
  kind: "status";
  port: number;
  /** The HTTP method and path of the health check request. */
  request: string;
  inter: number;
  fastInter: number;
  /** The number of consecutive failed checks that mark a server down. Overrides {@link HaproxyPlan.timers}. */
  fall?: number;
  /** Seconds to wait for the response. Overrides haproxy's default `timeout check`. */
  timeout?: number;
  /** A regular expression for response bodies that fail the check in spite of status 200. */
  rejectedBody?: string;
}

/**
 * A haproxy `tcp-check` that speaks a data store's own protocol. One successful check marks the
 * server up.
 */
export interface StoreProtocolCheck {
  kind: "dialogue";
  steps: TcpCheckStep[];
  /** The interval between health checks, in seconds. */
  inter: number;
  /** Seconds to wait for the health check's response. Overrides haproxy's default `timeout check`. */
  timeout?: number;
}

/** Returns the rule that handles a request, or undefined if the request gets a 404. */
export function findRoutingRule({ rules }: Frontend, bind: Bind, host: string, path: string): RoutingRule | undefined {
  return rules.find(
    ({ destinations: destination, match = {} }) =>
      (!destination || (destination.port === bind.port && destination.addresses.includes(bind.address))) &&
      matchesRequest(match, host, path),
  );
}

export function getRuleBackend({ action, service }: RoutingRule): string {
  return "backend" in action ? action.backend : service;
}

export const METRICS_PORT = 8404;

export const HAPROXY_PEERS_PORT = 8406;

export function metricsBinds({ address, port, external }: MetricsListener): Bind[] {
  return [address, ...external].map((each) => ({ address: each, port }));
}

export function listHaproxyPeerBinds({ peers }: HaproxyPlan): Bind[] {
  return peers?.members.filter(({ name }) => name === peers.local) ?? [];
}

export function certificatePath(name: string): string {
  return `/etc/haproxy/certs/${name}.pem`;
}

export const DATABASE_FRONTEND = "database-in";

/** Whether this is the frontend through which applications reach the database writer. */
export function isDatabaseFrontend({ name }: Frontend): boolean {
  return name === DATABASE_FRONTEND;
}
