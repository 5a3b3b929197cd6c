import type { ClientHeaders } from "./headers";
import type { HttpCheck } from "./health";
import type { HaproxyRelease } from "./releases";
import { isMet, type Match } from "./routing";
import type { HaproxyTimers, TcpKeepalive } from "./timers";
import type { DialogueStep } from "../tiers/store/store";

export interface Haproxy {
  frontends: Frontend[];
  backends: Backend[];
  /** What the daemon of this machine understands. */
  release: HaproxyRelease;
  metrics: Metrics;
  timers: HaproxyTimers;
  /** `option abortonclose`, for HTTP only. */
  abortOnClose: boolean;
  /** Present if a backend has {@link Backend.stickyWriter}. */
  peers?: Peers;
}

/** The load balancers that synchronize their stick tables. */
export interface Peers {
  /** The name of this load balancer among the members. */
  local: string;
  members: { name: string; address: string; port: number }[];
}

/** Prometheus exporter, on the load balancer's own addresses: the internal one, and `external` ones for `from` alone. */
export interface Metrics {
  address: string;
  port: number;
  external: string[];
  from: string[];
}

export interface Frontend {
  name: string;
  mode: "http" | "tcp";
  /** Only in mode http. */
  scheme?: "http" | "https";
  binds: Bind[];
  /** Seconds; the timers' own unless said here. */
  clientTimeout?: number;
  /** While this backend has no server, new clients are kept waiting for so long instead of being refused. */
  waitsFor?: { backend: string; seconds: number };
  /** Closes the connections of clients that have died, so that the server releases their locks. */
  clientKeepalive?: TcpKeepalive;
  /** Of those that strangers reach. */
  limits?: ConnectionLimits;
  /**
   * Applied in order; a rule without `destinations` takes everything that is left. Where services share an address and port every rule has a
   * `match`, and what meets none gets a 404.
   */
  rules: Rule[];
}

/** Connections that are open at a time. */
export interface ConnectionLimits {
  /** Of all clients; later ones wait. */
  total: number;
  /** Of one client: an IPv4 address, or a /64 of IPv6; later ones are refused. */
  perClient: number;
  /** Networks in which a client may have more. */
  unlimited: string[];
}

export interface Bind {
  address: string;
  port: number;
  /** Path of the PEM file with certificate, chain and key. */
  certificate?: string;
  /** Of those for other names, which a client says in its first message (SNI). */
  otherCertificates?: string[];
  /** Path of a crt-list file with `otherCertificates`, if they are too many for the bind line. */
  certificateList?: string;
}

export interface Rule {
  /** Name of the service. */
  service: string;
  destinations?: { addresses: string[]; port: number };
  match?: Match;
  action: { backend: string; webSocketBackend?: string } | { redirectToHttps: number };
}

/**
 * A request occupies a worker thread while its body arrives. haproxy buffers small bodies before it connects to a server.
 */
export interface UploadLimits {
  /** Concurrent larger bodies from one client. No limit unless given. */
  perClient?: number;
  /** Networks in which a client may have more. */
  unlimited: string[];
}

export interface Backend {
  name: string;
  mode: "http" | "tcp";
  check: HttpCheck | { kind: "tcp" } | StatusCheck | DialogueCheck;
  /** Only in mode http. */
  headers?: ClientHeaders;
  /** Where it is known how many requests servers take. */
  uploads?: UploadLimits;
  /** Seconds; the timers' own unless said here. */
  serverTimeout?: number;
  tunnelTimeout?: number;
  queueTimeout?: number;
  /** Set if the servers' `most` is computed from their threads. */
  hasComputedLimit?: true;
  /** The timers' own unless said here. */
  retries?: number;
  /** After so many connections in a row that failed a server counts as down, before any health check says so. */
  errorLimit?: number;
  /** All load balancers send every connection to the same server, until that server fails. There is no failback. */
  stickyWriter?: boolean;
  /** Where servers are asked for their weight, and every how many seconds. */
  agent?: { port: number; inter: number };
  servers: {
    name: string;
    address: string;
    port: number;
    backup: boolean;
    /** Requests that it gets at a time; the others wait for it. No limit unless said here. */
    most?: number;
  }[];
}

/** Of a service beside the one that is asked for. Seconds; `fastInter` from the first answer that is not the expected one. */
export interface StatusCheck {
  kind: "status";
  port: number;
  /** Method and path. */
  request: string;
  inter: number;
  fastInter: number;
  /** The timers' own unless said here. */
  fall?: number;
}

/** In a server's own protocol. It is up with its first good answer. */
export interface DialogueCheck {
  kind: "dialogue";
  steps: DialogueStep[];
  /** Seconds. */
  inter: number;
  /** Seconds for its answers, where not as many as other checks have. */
  timeout?: number;
}

/** What becomes of a request; nothing where it gets a 404. */
export function ruleFor({ rules }: Frontend, bind: Bind, host: string, path: string): Rule | undefined {
  return rules.find(
    ({ destinations: only, match = {} }) =>
      (!only || (only.port === bind.port && only.addresses.includes(bind.address))) && isMet(match, host, path),
  );
}

/** Ends the name of a service's second backend, which has the same servers without a connection limit. */
export const WEBSOCKET_SUFFIX = "_websockets";

export function isWebSocketBackend(name: string): boolean {
  return name.endsWith(WEBSOCKET_SUFFIX);
}

export const METRICS_PORT = 8404;

export const PEERS_PORT = 8406;

export function metricsBinds({ address, port, external }: Metrics): Bind[] {
  return [address, ...external].map((each) => ({ address: each, port }));
}

export function peerBinds({ peers }: Haproxy): Bind[] {
  return peers?.members.filter(({ name }) => name === peers.local) ?? [];
}

export function certificatePath(name: string): string {
  return `/etc/haproxy/certs/${name}.pem`;
}

export const DATABASE_FRONTEND = "database-in";

/** Whether it is where applications look for the database. */
export function isDatabaseFrontend({ name }: Frontend): boolean {
  return name === DATABASE_FRONTEND;
}
