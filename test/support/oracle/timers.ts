import assert from "node:assert/strict";
import type { PlannedLoadBalancer } from "../../../core/plan/plan.ts";
import { getRuleBackend, type HaproxyPlan } from "../../../core/tiers/balancer/plan/haproxy.ts";
import { MAX_FAILURE_DETECTION_SECONDS } from "../../../core/tiers/balancer/plan/timers.ts";

/** How long HAProxy's socket may be unresponsive during a reload. */
const HAPROXY_RELOAD_SECONDS = 1;

/** Asserts that the timers of keepalived and HAProxy fit together. */
export function assertTimers({ syncGroup, haproxy }: PlannedLoadBalancer): void {
  const { check, inter, fall, connect, retries, client, httpRequest, httpKeepAlive } = haproxy.timers;
  // keepalived doesn't start a script that is still running.
  for (const { name, timeout, interval, fall: failures } of syncGroup.scripts) {
    assertAtMost(timeout, 2 * interval, `a run of the script ${name} skips at most one interval`);
    assertDetectedInTime(interval + failures * Math.max(timeout, interval), `a hanging script ${name}`);
    if (name !== "haproxy") continue;
    assertAtMost(HAPROXY_RELOAD_SECONDS, (failures - 1) * interval, "a reload doesn't move the VIPs");
    assertAtMost(fall * inter, failures * interval, "a stall removes a backend server before it moves the VIPs");
  }
  // A check may take the shorter of `timeout connect` and `inter` to connect, and `timeout check` to respond.
  assertAtMost(check, fall * inter, "a check times out within the time that marks a refusing server down");
  assertDetectedInTime(fall * (inter + check), "a hanging server");
  assertAtMost(fall * (inter + Math.min(connect, inter)), retries * connect, "retries last until the server is down");
  assertAtMost(Math.max(httpRequest, httpKeepAlive), client, "the HTTP timeouts expire before `timeout client`");
  for (const { name, check: status } of haproxy.backends) {
    if (status.kind !== "status") continue;
    assertAtMost(status.fastInter, status.inter, `a failing server of ${name} is checked more often`);
    const laterChecks = ((status.fall ?? fall) - 1) * (status.fastInter + check);
    assertDetectedInTime(status.inter + check + laterChecks, `a hanging server of ${name}`);
  }
  assertRouteTimeouts(haproxy);
}

function assertRouteTimeouts({ frontends, backends, timers }: HaproxyPlan): void {
  for (const { name, clientTimeout = timers.client, rules, isPublic } of frontends) {
    // A redirected service counts too, because it gets the requests that a proxy received over HTTPS.
    const targets = backends.filter((backend) => rules.some((rule) => getRuleBackend(rule) === backend.name));
    const longest = Math.max(...targets.map(({ serverTimeout = timers.server }) => serverTimeout));
    // The shorter timeout closes the connection, so the HAProxy manual recommends equal values.
    assertAtMost(longest, clientTimeout, `the client timeout of ${name} covers its servers' timeouts`);
    assertAtMost(
      clientTimeout,
      Math.max(longest, timers.server),
      `a server timeout covers the client timeout of ${name}`,
    );
    // Database and store sessions may be idle for longer than an old HAProxy process is kept.
    if (isPublic) assertAtMost(clientTimeout, timers.hardStopAfter, `a reload closes no connection of ${name} early`);
  }
}

function assertDetectedInTime(seconds: number, failure: string): void {
  assertAtMost(seconds, MAX_FAILURE_DETECTION_SECONDS, `${failure} is detected in time`);
}

function assertAtMost(seconds: number, limit: number, rule: string): void {
  assert.ok(seconds <= limit, `${seconds} s exceeds ${limit} s, which breaks the rule that ${rule}`);
}
