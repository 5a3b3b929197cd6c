import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { checkTimers } from "../../../../../core/plan/lint/timers.ts";
import { createPlan } from "../../../../../core/plan/plan.ts";
import type { HaproxyTimers } from "../../../../../core/tiers/balancer/plan/timers.ts";
import type { TrackScript } from "../../../../../core/tiers/balancer/plan/vrrp.ts";
import { dualStack, fullFeaturedStack, ipv4Only, specOf, stackOnExistingHosts } from "../../../../support/specs.ts";
import { findBackend, findLoadBalancer, testPlanMutation, findFrontend, findTrackScript } from "../planMutations.ts";

/** Only a keepalived without the resident checker has the track script `haproxy`. */
const OLD_HOSTS = stackOnExistingHosts("ubuntu-20.04");

function testHaproxyTimers(title: string, changes: Partial<HaproxyTimers>, cause: RegExp, raw = dualStack()): void {
  testPlanMutation(
    title,
    raw,
    (plan) => Object.assign(findLoadBalancer(plan, "lb-dc2").haproxy.timers, changes),
    "(timers)",
    cause,
  );
}

function testTrackScriptTimers(title: string, name: string, changes: Partial<TrackScript>, cause: RegExp): void {
  testPlanMutation(
    title,
    dualStack(),
    (plan) => Object.assign(findTrackScript(plan, "lb-dc2", name), changes),
    "(timers)",
    cause,
  );
}

describe("timers", () => {
  test("the default timers satisfy all rules", () => {
    for (const raw of [dualStack(), ipv4Only(), fullFeaturedStack(), OLD_HOSTS]) {
      assert.deepEqual([...checkTimers(createPlan(specOf(raw)))], []);
    }
  });

  testTrackScriptTimers(
    "detects a track script whose timeout is too long for its interval",
    "maintenance",
    { timeout: 3 },
    /“a script run skips at most one interval”/,
  );
  testTrackScriptTimers(
    "detects a track script that takes longer than the detection limit to fail",
    "maintenance",
    { fall: 5 },
    /“a failure moves the VIPs within the detection limit”: .* \(11 s\) exceeds the detection limit \(10 s\)/,
  );
  testPlanMutation(
    "detects timers that would count a reload as a failure",
    OLD_HOSTS,
    (plan) => {
      // Speed up the server checks, so that only this rule is violated.
      Object.assign(findTrackScript(plan, "lb-dc2", "haproxy"), { fall: 1 });
      Object.assign(findLoadBalancer(plan, "lb-dc2").haproxy.timers, { inter: 0.5, check: 1 });
    },
    "(timers)",
    /lb-dc2: keepalived's script haproxy violates the rule “a reload does not count as a failure”: a reload \(1 s\) exceeds .* \(0 s\)/,
  );
  testHaproxyTimers(
    "detects server checks that are slower than a load balancer failover",
    { inter: 1.5 },
    /“a backend server is marked down before a load balancer fails over”/,
    OLD_HOSTS,
  );
  testHaproxyTimers(
    "detects a check timeout that exceeds the time to mark a server down",
    { check: 3 },
    /“a check times out within the time needed to mark a refusing server down”/,
  );
  testPlanMutation(
    "detects that a hanging server would stay up beyond the detection limit",
    dualStack(),
    (plan) => {
      Object.assign(findLoadBalancer(plan, "lb-dc2").haproxy.timers, { fall: 4, check: 1.6 });
    },
    "(timers)",
    /“a hanging server is marked down within the detection limit”/,
  );
  testHaproxyTimers(
    "detects retries that end before the server is marked down",
    { retries: 1 },
    /“retries last until the failed server is marked down”/,
  );
  testHaproxyTimers(
    "detects a request timeout that exceeds the client timeout",
    { httpRequest: 61 },
    /“the request timeout expires before the client timeout”/,
  );
  testHaproxyTimers(
    "detects a keep-alive timeout that is too long",
    { httpKeepAlive: 61 },
    /“an idle connection is kept no longer/,
  );
  testPlanMutation(
    "detects a hard-stop-after that would close connections after a reload",
    dualStack({ services: { web: { http: 80 } } }),
    (plan) => Object.assign(findLoadBalancer(plan, "lb-dc2").haproxy.timers, { hardStopAfter: 30 }),
    "(timers)",
    /to backend web violates the rule “a reload closes no connection/,
  );

  testPlanMutation(
    "detects a client timeout that is shorter than the server timeout",
    dualStack({ services: { web: { http: 80 } } }),
    (plan) => Object.assign(findLoadBalancer(plan, "lb-dc2").haproxy.timers, { server: 90 }),
    "(timers)",
    /http-in to backend web violates the rule “the client timeout covers/,
  );
  testPlanMutation(
    "detects a database client timeout that would interrupt long queries",
    dualStack(),
    (plan) => delete findFrontend(plan, "lb-dc2", "database-in").clientTimeout,
    "(timers)",
    /database-in to backend database violates the rule “the client timeout covers the server timeout”: timeout server \(28860 s\) exceeds timeout client \(60 s\)/,
  );
  testPlanMutation(
    "detects a database server timeout that is shorter than the client timeout",
    dualStack(),
    (plan) => delete findBackend(plan, "lb-dc2", "database").serverTimeout,
    "(timers)",
    /“the server timeout covers the client timeout”/,
  );
  testPlanMutation(
    "detects that a failing database would be checked less often than a healthy one",
    dualStack(),
    (plan) => Object.assign(findBackend(plan, "lb-dc2", "database").check, { fastInter: 0.6 }),
    "(timers)",
    /“a failing database is checked more often”/,
  );
  testPlanMutation(
    "detects that a hanging database would stay up beyond the detection limit",
    dualStack(),
    (plan) => Object.assign(findBackend(plan, "lb-dc2", "database").check, { inter: 8 }),
    "(timers)",
    /“a hanging database is marked down within the detection limit”/,
  );
});
