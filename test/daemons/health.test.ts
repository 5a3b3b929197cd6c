import assert from "node:assert/strict";
import { before, describe, test, type TestContext } from "node:test";
import { withTransitionalBackends } from "../../core/tiers/balancer/diff/backendTransition.ts";
import { until } from "../../clients/process/poll.ts";
import { createPlan, type Plan } from "../../core/plan/plan.ts";
import { stackOnExistingHosts, specOf } from "../support/specs.ts";
import { HaproxySandbox, VIP } from "./harness/haproxySandbox.ts";
import { type TestableRelease, TESTABLE_RELEASES, prepareReleaseRoots } from "./harness/roots.ts";

let roots: Record<TestableRelease, string>;
before(async () => {
  roots = await prepareReleaseRoots();
});

function setHealth(sandbox: HaproxySandbox, query: string): void {
  assert.match(sandbox.curl(`http://198.51.100.31:8080/set-health?${query}`), /^HTTP\/1\.1 200 /);
}

/** Waits until the last check of every server has this result. */
async function expectCheckResult(sandbox: HaproxySandbox, verdict: string): Promise<void> {
  await until(
    `all checks to end with ${verdict}`,
    () => sandbox.healthCheckResults(),
    (all) => all.every((each) => each === verdict),
  );
}

async function expectHomePage(sandbox: HaproxySandbox, status: number): Promise<void> {
  await until(
    `the home page to return ${status}`,
    () => Promise.resolve(sandbox.curl(`http://${VIP}/`)),
    (response) => response.startsWith(`HTTP/1.1 ${status} `),
  );
}

for (const release of TESTABLE_RELEASES) {
  const planWith = (healthCheck: object): Plan =>
    createPlan(specOf(stackOnExistingHosts(release, { services: { web: { http: 80, healthCheck } } })));

  const open = async (t: TestContext, planned: Plan): Promise<HaproxySandbox> => {
    const sandbox = await HaproxySandbox.open(planned, roots[release]);
    t.after(() => sandbox.close());
    return sandbox;
  };

  describe(`${release}: health checks`, () => {
    test("the default check accepts 301, 401, 403 and 404, but not 400 or 500", async (t) => {
      const sandbox = await open(t, planWith({}));
      for (const verdict of ["L7OK/301", "L7OK/401", "L7OK/403", "L7OK/404", "L7STS/400", "L7STS/500"]) {
        setHealth(sandbox, `status=${verdict.slice(-3)}`);
        await expectCheckResult(sandbox, verdict);
        await expectHomePage(sandbox, verdict.startsWith("L7OK") ? 200 : 503);
      }
    });

    test("a check with a path rejects 404 and applies its own timeout", async (t) => {
      const sandbox = await open(t, planWith({ path: "/healthz", timeout: 1 }));
      setHealth(sandbox, "status=404");
      await expectCheckResult(sandbox, "L7STS/404");
      setHealth(sandbox, "after=1.5");
      await expectCheckResult(sandbox, "L7TOUT/");
    });

    test("a health endpoint may take 2.5 s, and a silent server still fails within the interval", async (t) => {
      const sandbox = await open(t, planWith({}));
      setHealth(sandbox, "status=202&after=2.5");
      await expectCheckResult(sandbox, "L7OK/202");
      await expectHomePage(sandbox, 200);
      sandbox.run(
        "nft 'add table ip off; add chain ip off in { type filter hook input priority 0; }; add rule ip off in tcp dport 8080 tcp flags == syn drop'",
      );
      await expectCheckResult(sandbox, "L4TOUT/");
      for (const duration of sandbox.statistics("web", "check_duration")) assert.ok(Number(duration) < 2000, duration);
    });

    test("rise and fall set the number of checks", async (t) => {
      const sandbox = await open(t, planWith({ rise: 4, fall: 5 }));
      const expectStatus = (status: RegExp): Promise<string[]> =>
        until(
          `a server status like ${String(status)}`,
          () => Promise.resolve(sandbox.statistics("web", "status")),
          (all) => all.every((each) => status.test(each)),
        );
      await expectStatus(/^UP$/);
      setHealth(sandbox, "status=500");
      await expectStatus(/^UP \d\/5$/);
      await expectStatus(/^DOWN$/);
      setHealth(sandbox, "status=200");
      await expectStatus(/^DOWN \d\/4$/);
    });

    test("during a transition, a release that lacks the new path stays up", async (t) => {
      const planned = planWith({ path: "/ready?status=410", status: 204 });
      const transition = { backends: ["web"], previouslyTransitioned: [], label: "" };
      planned.loadBalancers = planned.loadBalancers.map((node) => withTransitionalBackends(node, transition));
      await expectCheckResult(await open(t, planned), "L7OK/410");
    });
  });
}
