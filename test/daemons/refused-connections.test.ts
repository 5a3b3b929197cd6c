import assert from "node:assert/strict";
import { test } from "node:test";
import { createPlan } from "../../core/plan/plan.ts";
import { DAEMON_FEATURES_BY_OS_RELEASE } from "../../core/tiers/balancer/plan/osReleases.ts";
import { dualStack, specOf } from "../support/specs.ts";
import { HaproxySandbox, VIP } from "./harness/haproxySandbox.ts";
import { type TestableRelease, TESTABLE_RELEASES, prepareReleaseRoots } from "./harness/roots.ts";

/** More requests than two servers handle concurrently. */
const REQUESTS = 30;

/** Returns the response statuses when one server has just closed its port, as in a deploy, and the others are busy. */
async function collectStatuses(release: TestableRelease, hasErrorLimit: boolean): Promise<string[]> {
  const planned = createPlan(specOf(dualStack({ services: { web: { http: 80, maxConnectionsPerServer: 11 } } })));
  for (const { haproxy } of planned.loadBalancers) {
    haproxy.release = DAEMON_FEATURES_BY_OS_RELEASE[release].haproxy;
    // Prevent health checks from detecting the closed port.
    haproxy.timers = { ...haproxy.timers, inter: 3600 };
    // Only existing hosts run an older HAProxy, and they have no access log.
    delete haproxy.accessLogDays;
    // Databases only run behind Debian 12's haproxy or a later one.
    for (const frontend of haproxy.frontends) delete frontend.clientKeepalive;
    for (const backend of haproxy.backends) {
      if (backend.check.kind === "http") backend.check.interval = 3600;
      // Older HAProxy versions do not support these settings.
      delete backend.uploads;
      delete backend.headers;
      delete backend.outliers;
      if (!hasErrorLimit) delete backend.errorLimit;
    }
  }
  const sandbox = await HaproxySandbox.open(planned, (await prepareReleaseRoots())[release]);
  try {
    const { internal, port } = planned.appServers[0]!;
    assert.match(sandbox.curl(`http://${internal}:${port}/close`), /^HTTP\S+ 200/);
    const asked = `'http://${VIP}/[1-${REQUESTS}]?after=1'`;
    return sandbox
      .run(`curl -sZ --parallel-immediate --max-time 20 -o /dev/null -w '%{http_code}\\n' ${asked}`)
      .trim()
      .split("\n");
  } finally {
    await sandbox.close();
  }
}

for (const release of TESTABLE_RELEASES)
  test(`${release}: requests wait for a busy server rather than go to one that refuses them`, async () => {
    assert.deepEqual(await collectStatuses(release, true), Array<string>(REQUESTS).fill("200"));
  });

test("without the error limit, retries alone leave some requests with a 503", async () => {
  assert.ok((await collectStatuses("debian-12", false)).includes("503"));
});
