import type { Problem } from "../../config/problems.ts";
import { formatKeyPath } from "../../config/schema/messages.ts";
import type { HaproxyPlan, DatabaseStatusCheck } from "../../tiers/balancer/plan/haproxy.ts";
import type { Plan, PlannedLoadBalancer } from "../plan.ts";
import type { HaproxyTimers } from "../../tiers/balancer/plan/timers.ts";
import type { TrackScript } from "../../tiers/balancer/plan/vrrp.ts";
import { internalPlanError, checkEachLoadBalancer } from "./report.ts";

const CHECKED_SOURCE_FILE = "core/tiers/balancer/plan/timers.ts";

/** Any single failure must be detected within this many seconds, which is about as long as a user waits for a page. */
export const MAX_FAILURE_DETECTION_SECONDS = 10;

/**
 * Seconds for which haproxy's socket may be unresponsive while a reload passes the socket to the new worker process.
 */
export const HAPROXY_RELOAD_SECONDS = 1;

/** A rule that one keepalived or haproxy duration must not exceed another, with the reason for the rule. */
interface TimerRule<T> {
  name: string;
  reason: string;
  /** Returns a duration and its limit, in seconds, each followed by its label for the message. */
  getDurationAndLimit: (timers: T) => [seconds: number, what: string, limit: number, limitWhat: string];
}

/**
 * Constraints on the timers of keepalived's track scripts. See `vrrp_script` in keepalived.conf(5): `interval` counts
 * from start to start, and a script that is still running is not started again.
 */
const TRACK_SCRIPT_TIMER_RULES: TimerRule<TrackScript>[] = [
  {
    name: "a script run skips at most one interval",
    reason: "keepalived does not start a script that is still running, so a long run delays the detection of a failure",
    getDurationAndLimit: ({ timeout, interval }) => [timeout, "timeout", 2 * interval, "2 × interval"],
  },
  {
    name: "a failure moves the VIPs within the detection limit",
    reason: "clients of the load balancer get no response while a keepalived check script hangs",
    getDurationAndLimit: ({ timeout, interval, fall }) => [
      interval + fall * Math.max(timeout, interval),
      "interval + fall × timeout",
      MAX_FAILURE_DETECTION_SECONDS,
      "the detection limit",
    ],
  },
];

/** Additional timer constraints for the keepalived track script that checks haproxy. */
const HAPROXY_TRACK_SCRIPT_TIMER_RULES: TimerRule<TrackScript & { backend: HaproxyTimers }>[] = [
  {
    name: "a reload does not count as a failure",
    reason: "otherwise every change to haproxy.cfg moves the VIPs",
    getDurationAndLimit: ({ fall, interval }) => [
      HAPROXY_RELOAD_SECONDS,
      "a reload",
      (fall - 1) * interval,
      "(fall - 1) × interval of the script",
    ],
  },
  {
    name: "a backend server is marked down before a load balancer fails over",
    reason: "a stall that fails both checks must remove one backend server, not move the VIPs and drop all connections",
    getDurationAndLimit: ({ backend, fall, interval }) => [
      backend.fall * backend.inter,
      "haproxy's fall × inter",
      fall * interval,
      "the script's fall × interval",
    ],
  },
];

/**
 * Constraints on haproxy's default timers. See `timeout check` in the HAProxy configuration manual. A check may take
 * the shorter of `timeout connect` and `inter` to connect, and `timeout check` to respond. The next check starts
 * `inter` later. So `timeout connect` may exceed `inter`.
 */
const HAPROXY_TIMER_RULES: TimerRule<HaproxyTimers>[] = [
  {
    name: "a check times out within the time needed to mark a refusing server down",
    reason: "haproxy does not start a second check of a server while one is running",
    getDurationAndLimit: ({ check, inter, fall }) => [check, "timeout check", fall * inter, "fall × inter"],
  },
  {
    name: "a hanging server is marked down within the detection limit",
    reason: "a hanging server keeps receiving requests until haproxy marks it down",
    getDurationAndLimit: ({ check, inter, fall }) => [
      fall * (inter + check),
      "fall × (inter + timeout check)",
      MAX_FAILURE_DETECTION_SECONDS,
      "the detection limit",
    ],
  },
  {
    name: "retries last until the failed server is marked down",
    reason:
      "the last retry goes to another server (option redispatch), so the failed server must be marked down by then",
    getDurationAndLimit: ({ fall, inter, connect, retries }) => [
      fall * (inter + Math.min(connect, inter)),
      "fall × (inter + the check's connection)",
      retries * connect,
      "retries × timeout connect",
    ],
  },
  {
    name: "the request timeout expires before the client timeout",
    reason: "`timeout client` would otherwise close the connection without a 408 response",
    getDurationAndLimit: ({ httpRequest, client }) => [httpRequest, "timeout http-request", client, "timeout client"],
  },
  {
    name: "an idle connection is kept no longer than a busy one",
    reason: "`timeout client` would close the idle connection first",
    getDurationAndLimit: ({ httpKeepAlive, client }) => [
      httpKeepAlive,
      "timeout http-keep-alive",
      client,
      "timeout client",
    ],
  },
];

/** The timeouts of a connection from a frontend to one of its backends. */
interface RouteTimeouts {
  client: number;
  server: number;
  /** The longest `timeout server` among the frontend's backends. */
  longestServerTimeout: number;
  hardStopAfter: number;
}

const ROUTE_TIMEOUT_RULES: TimerRule<RouteTimeouts>[] = [
  {
    name: "a reload closes no connection before its timeout",
    reason: "the old process exits after hard-stop-after and closes its remaining connections",
    getDurationAndLimit: ({ client, server, hardStopAfter }) => [
      Math.max(client, server),
      "the longer of timeout client and timeout server",
      hardStopAfter,
      "hard-stop-after",
    ],
  },
  {
    name: "the client timeout covers the server timeout",
    reason: "the HAProxy manual recommends equal values, because the shorter timeout closes the connection",
    getDurationAndLimit: ({ client, server }) => [server, "timeout server", client, "timeout client"],
  },
  {
    name: "the server timeout covers the client timeout",
    reason: "the HAProxy manual recommends equal values, because the shorter timeout closes the connection",
    getDurationAndLimit: ({ client, longestServerTimeout: slowest }) => [
      client,
      "timeout client",
      slowest,
      "the longest timeout server behind it",
    ],
  },
];

const DATABASE_CHECK_TIMER_RULES: TimerRule<DatabaseStatusCheck & { timers: HaproxyTimers }>[] = [
  {
    name: "a failing database is checked more often",
    reason: "fastinter replaces inter after the first unexpected response",
    getDurationAndLimit: ({ inter, fastInter }) => [fastInter, "fastinter", inter, "inter"],
  },
  {
    name: "a hanging database is marked down within the detection limit",
    reason: "writes keep going to a hanging database node until haproxy marks it down",
    getDurationAndLimit: ({ inter, fastInter, timers, fall = timers.fall }) => [
      inter + timers.check + (fall - 1) * (fastInter + timers.check),
      "inter + timeout check + (fall - 1) × (fastinter + timeout check)",
      MAX_FAILURE_DETECTION_SECONDS,
      "the detection limit",
    ],
  },
];

/** Checks that the timers of keepalived and haproxy are consistent with each other. */
export function* checkTimers(planned: Plan): Iterable<Problem> {
  yield* checkEachLoadBalancer(planned, function* ({ syncGroup, haproxy }) {
    for (const script of syncGroup.scripts) {
      yield* checkTimerRules(TRACK_SCRIPT_TIMER_RULES, `keepalived's script ${script.name}`, script);
      if (script.name !== "haproxy") continue;
      yield* checkTimerRules(HAPROXY_TRACK_SCRIPT_TIMER_RULES, "keepalived's script haproxy", {
        ...script,
        backend: haproxy.timers,
      });
    }
    yield* checkTimerRules(HAPROXY_TIMER_RULES, "haproxy", haproxy.timers);
    for (const backend of haproxy.backends) {
      if (backend.check.kind !== "status") continue;
      yield* checkTimerRules(DATABASE_CHECK_TIMER_RULES, `haproxy's backend ${backend.name}`, {
        ...backend.check,
        timers: haproxy.timers,
      });
    }
    for (const [where, timeouts] of listRouteTimeouts(haproxy))
      yield* checkTimerRules(ROUTE_TIMEOUT_RULES, where, timeouts);
  });
}

function* checkTimerRules<T>(rules: TimerRule<T>[], where: string, timers: T): Iterable<Problem> {
  for (const { name, reason: why, getDurationAndLimit: most } of rules) {
    const [seconds, label, limit, limitLabel] = most(timers);
    if (seconds <= limit) continue;
    const cause = `${where} violates the rule “${name}”: ${label} (${seconds} s) exceeds ${limitLabel} (${limit} s); ${why}`;
    yield internalPlanError("(timers)", cause, CHECKED_SOURCE_FILE);
  }
}

function listRouteTimeouts({ frontends, backends, timers }: HaproxyPlan): [where: string, passage: RouteTimeouts][] {
  const servers = new Map(backends.map((backend) => [backend.name, backend.serverTimeout ?? timers.server]));
  return frontends.flatMap(({ name, clientTimeout = timers.client, rules }) => {
    const targets = rules.flatMap(({ action }) => ("backend" in action ? [action.backend] : []));
    const slowest = Math.max(timers.server, ...targets.map((target) => servers.get(target) ?? 0));
    return [...new Set(targets)].flatMap((target): [string, RouteTimeouts][] => {
      const server = servers.get(target);
      const where = `haproxy's frontend ${name} to backend ${target}`;
      // Like WebSockets, database and store sessions may be idle for longer than an old haproxy process is kept.
      const isDatabaseOrStore = backends.some(
        (backend) => backend.name === target && ["status", "dialogue"].includes(backend.check.kind),
      );
      const hardStopAfter = isDatabaseOrStore ? Infinity : timers.hardStopAfter;
      return server === undefined
        ? []
        : [[where, { client: clientTimeout, server, longestServerTimeout: slowest, hardStopAfter }]];
    });
  });
}

/**
 * Warns about settings that work, but make a load balancer failover slower than the recovery from any other failure.
 */
export function* warnSlowFailover({ loadBalancers }: Plan): Iterable<Problem> {
  const slowNode = loadBalancers.find(({ syncGroup }) => !syncGroup.release.preemptsImmediately);
  if (slowNode) {
    const { release, instances } = slowNode.syncGroup;
    yield {
      path: formatKeyPath(["machines", "loadBalancers", slowNode.datacenter, "release"]),
      cause: `${slowNode.release} has keepalived ${release.version}, which takes over the VIPs in two steps: \`pulumi up\` bridges the gap, but a manual handover leaves the VIPs unreachable for up to ${(3 * instances[0]!.advertInterval).toFixed(1)} s`,
      hint: "put the load balancer into maintenance only when traffic is low, or upgrade to Ubuntu 20.04 or later, which has no such gap",
    };
  }
  const slowest = Math.max(...loadBalancers.map(masterDownInterval));
  if (slowest <= MAX_FAILURE_DETECTION_SECONDS) return;
  yield {
    path: "vrrp.advertInterval",
    cause: `a failed load balancer is detected only after ${slowest.toFixed(1)} s (three advert intervals plus the skew time), whereas health checks detect other failures within ${MAX_FAILURE_DETECTION_SECONDS} s`,
    hint: "set vrrp.advertInterval to 1 or 2 seconds, or to a fraction such as 0.2 for a faster failover",
  };
}

/**
 * Master_Down_Interval (section 6.1 of RFC 3768 and RFC 5798): the seconds without an advert after which this backup
 * takes over.
 */
function masterDownInterval({ syncGroup }: PlannedLoadBalancer): number {
  const each = syncGroup.instances.map(({ priority, advertInterval, version }) => {
    const skew = ((256 - priority) / 256) * (version === 2 ? 1 : advertInterval);
    return 3 * advertInterval + skew;
  });
  return Math.max(...each);
}
