/** haproxy's timers, in seconds, and its counters; the names are those of the configuration manual. */
export interface HaproxyTimers {
  connect: number;
  client: number;
  server: number;
  /** For a server that has time for one more request. */
  queue: number;
  /** For a connection on which nobody speaks: WebSockets, and all of plain TCP. */
  tunnel: number;
  /** For one whose other side has said that it will say no more. */
  fin: number;
  httpRequest: number;
  httpKeepAlive: number;
  /** For the answer to a health check; the connection before it has the shorter of `connect` and `inter`. */
  check: number;
  /** From the end of one health check to the beginning of the next. */
  inter: number;
  fall: number;
  rise: number;
  /** How often a connection to a server is tried again; the last time with another server (`option redispatch`). */
  retries: number;
  /** What a reload leaves to the old process. */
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
 * Defaults of an HTTP service's health check. `timeout` only limits the wait for the response: a refused connection fails at once,
 * and a connection to a powered-off server after `interval`. 4 s is the most that still removes a hanging server within 10 s.
 */
export const HTTP_CHECK = {
  interval: HAPROXY_TIMERS.inter,
  timeout: 4,
  rise: HAPROXY_TIMERS.rise,
  fall: HAPROXY_TIMERS.fall,
};

/** Connections to the database stay open without traffic: pools keep them, and a query may take its time. */
export const DATABASE_IDLE = 600;

/** TCP keepalive, see tcp(7): the first probe after `idle` seconds, then one every `interval` seconds, `probes` in total. */
export interface TcpKeepalive {
  idle: number;
  interval: number;
  probes: number;
}

/** A database connection whose other end has died is closed after 30 s, which rolls back its transaction. */
export const DATABASE_KEEPALIVE: TcpKeepalive = { idle: 15, interval: 5, probes: 3 };

/**
 * Of databases of which all may write. `inter` is also what a check's connection may take, so one that is silent goes after 1.9 to 2.4 s:
 * not before its peers give it up.
 */
export const DATABASE_CHECK = { inter: 0.5, fastInter: 0.2, fall: 3 };

/** Where nodes elect their writer, each says no until it is: nobody writes until that is seen. */
export const ELECTED_CHECK = { inter: 0.5, fastInter: 0.2 };

/** Seconds between two checks of a store's server, and for which a client waits while there is none: about one failover. */
export const STORE_TIMERS = { inter: 0.2, wait: 3 };

/** keepalived's track scripts, in seconds. keepalived starts no second run of a script while one is under way. */
export const SCRIPT_TIMERS = { interval: 1, timeout: 2 };
