/** Any single failure must be detected within this many seconds, which is about as long as a user waits for a page. */
export const MAX_FAILURE_DETECTION_SECONDS = 10;

/** haproxy's timers, in seconds, and its counters; the names are those of the configuration manual. */
export interface HaproxyTimers {
  connect: number;
  client: number;
  server: number;
  /** How long a request waits for a free connection slot on a server. */
  queue: number;
  /** The inactivity timeout of WebSockets and of all plain TCP connections. */
  tunnel: number;
  /** The inactivity timeout of a half-closed connection. */
  fin: number;
  httpRequest: number;
  httpKeepAlive: number;
  /** How long a health check waits for the response. Connecting is limited to the shorter of `connect` and `inter`. */
  check: number;
  /** The pause between the end of one health check and the start of the next. */
  inter: number;
  fall: number;
  rise: number;
  /** The number of connection retries. The last one goes to another server (`option redispatch`). */
  retries: number;
  /** How long the old haproxy process may keep running after a reload. */
  hardStopAfter: number;
}

export const HAPROXY_TIMERS: HaproxyTimers = {
  connect: 3,
  client: 60,
  server: 60,
  queue: 30,
  tunnel: 3600,
  fin: 60,
  httpRequest: 10,
  httpKeepAlive: 10,
  check: 2,
  inter: 1,
  fall: 2,
  rise: 2,
  retries: 3,
  hardStopAfter: 600,
};

/**
 * The interval at which haproxy closes half of its unused server connections. A request fails if it is sent on an idle
 * connection to a server that has lost power, so by default connections are reused only between closely spaced
 * requests. `configured` applies if a service sets `httpReuse`, and is still far below a runtime's KEEP_ALIVE_SECONDS.
 *
 * haproxy closes the last idle connection only after three intervals without a new one, and counts those of the health
 * check and the agent check. Together they can leave gaps of just half a second, so three intervals must fit into that.
 */
export const POOL_PURGE_DELAY_MS = { default: 50, configured: 125 };

/**
 * Defaults of an HTTP service's health check. `timeout` only limits the wait for the response: a refused connection
 * fails at once, and a connection to a powered-off server after `interval`. 4 s is the most that still removes a
 * hanging server within 10 s.
 */
export const HTTP_CHECK_DEFAULTS = {
  interval: HAPROXY_TIMERS.inter,
  timeout: 4,
  rise: HAPROXY_TIMERS.rise,
  fall: HAPROXY_TIMERS.fall,
};

/**
 * TCP keepalive, see tcp(7): the first probe after `idle` seconds, then one every `interval` seconds, `probes` in
 * total.
 */
export interface TcpKeepalive {
  idle: number;
  interval: number;
  probes: number;
}

/** A database connection whose other end has died is closed after 30 s, which rolls back its transaction. */
export const DATABASE_KEEPALIVE: TcpKeepalive = { idle: 15, interval: 5, probes: 3 };

/**
 * The health check timers for databases in which every node accepts writes. `inter` also limits the time to connect, so
 * an unreachable node is marked down after 1.9 to 2.4 s, which is no sooner than its peers evict it.
 */
export const DATABASE_CHECK_TIMERS = { inter: 0.5, fastInter: 0.2, fall: 3 };

/**
 * The health check timers for databases that elect their writer. Only the writer passes, so writes resume only after a
 * check detects the new one. A status API that is merely slow gets 15 s, because marking the only writer down would
 * disconnect all clients.
 */
export const ELECTED_WRITER_CHECK_TIMERS = { ...DATABASE_CHECK_TIMERS, timeout: 5 };

/** The interval of the data stores' health checks, in seconds. */
export const STORE_CHECK_INTERVAL = 0.2;

/** The timers of keepalived's track scripts, in seconds. keepalived does not start a script that is still running. */
export const TRACK_SCRIPT_TIMERS = { interval: 1, timeout: 2 };
