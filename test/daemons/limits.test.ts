import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import { until } from "../../clients/process/poll.ts";
import { METRICS_PORT } from "../../core/tiers/balancer/plan/haproxy.ts";
import { createPlan, type Plan } from "../../core/plan/plan.ts";
import { stackOnExistingHosts, specOf } from "../support/specs.ts";
import { HaproxySandbox, VIP, VIP6 } from "./harness/haproxySandbox.ts";
import { type TestableRelease, TESTABLE_RELEASES, prepareReleaseRoots } from "./harness/roots.ts";

const CONNECTION_LIMIT = 20;
/** The load balancer's own addresses. */
const [BALANCER_IPV4, BALANCER_IPV6] = ["203.0.113.11", "2001:db8:45:67a1::1"];

const [IDLE_CLIENT, OTHER_CLIENT, UNLIMITED_CLIENT] = ["192.0.2.66", "192.0.2.67", "192.0.2.7"];
const [IDLE_CLIENT6, SAME_64, OTHER_CLIENT6] = ["2001:db8:a:1::1", "2001:db8:a:1::2", "2001:db8:a:2::1"];

let roots: Record<TestableRelease, string>;
before(async () => {
  roots = await prepareReleaseRoots();
});

for (const release of TESTABLE_RELEASES) {
  /** Declares a suite whose tests share one HAProxy, with the client addresses added to its network. */
  const describeWithHaproxy = (
    title: string,
    change: (planned: Plan) => void,
    tests: (open: () => HaproxySandbox) => void,
  ): void => {
    describe(`${release}: ${title}`, () => {
      let sandbox: HaproxySandbox;
      before(async () => {
        const clients = { connections: CONNECTION_LIMIT, unlimited: [UNLIMITED_CLIENT] };
        const planned = createPlan(
          specOf(stackOnExistingHosts(release, { clients, monitoring: { from: [OTHER_CLIENT, OTHER_CLIENT6] } })),
        );
        change(planned);
        sandbox = await HaproxySandbox.open(planned, roots[release]);
        for (const address of [
          IDLE_CLIENT,
          OTHER_CLIENT,
          UNLIMITED_CLIENT,
          IDLE_CLIENT6,
          SAME_64,
          OTHER_CLIENT6,
          BALANCER_IPV4,
          BALANCER_IPV6,
        ])
          sandbox.run(`ip address add ${address} dev lo`);
      });
      after(() => sandbox.close());
      tests(() => sandbox);
    });
  };

  const isServed = (sandbox: HaproxySandbox, url: string, from: string): boolean =>
    sandbox.curl(url, `--max-time 2 --interface ${from}`).startsWith("HTTP/");

  const waitUntilRefused = (sandbox: HaproxySandbox, url: string, from: string): Promise<boolean> =>
    until(
      `${from} to be refused`,
      () => Promise.resolve(isServed(sandbox, url, from)),
      (answered) => !answered,
    );

  describeWithHaproxy(
    "one client reaches its connection limit",
    () => undefined,
    (sandbox) => {
      test("that client is refused, and other clients are served", async () => {
        await sandbox().holdIdleConnections(CONNECTION_LIMIT, IDLE_CLIENT, VIP, 443);
        await waitUntilRefused(sandbox(), `https://${VIP}/`, IDLE_CLIENT);
        assert.ok(isServed(sandbox(), `https://${VIP}/`, OTHER_CLIENT));
        assert.ok(isServed(sandbox(), `http://${VIP}/`, IDLE_CLIENT), "the limit must apply per port");
      });
      test("an IPv6 /64 counts as one client", async () => {
        await sandbox().holdIdleConnections(CONNECTION_LIMIT, IDLE_CLIENT6, VIP6.slice(1, -1), 443);
        await waitUntilRefused(sandbox(), `https://${VIP6}/`, SAME_64);
        assert.ok(isServed(sandbox(), `https://${VIP6}/`, OTHER_CLIENT6));
      });
      test("the metrics count refused connections", () => {
        const metrics = sandbox().curl(`http://198.51.100.11:${METRICS_PORT}/metrics`);
        assert.match(metrics, /^haproxy_frontend_denied_connections_total\{proxy="https-in"\} [1-9]/m);
      });
      test("every metric named in docs/monitor.md exists", () => {
        const metrics = sandbox().curl(`http://198.51.100.11:${METRICS_PORT}/metrics`);
        const named = readFileSync(join(ROOT, "docs", "monitor.md"), "utf8").match(/\bhaproxy_\w+/g)!;
        assert.deepEqual(
          named.filter((name) => !metrics.includes(`\n${name}{`)),
          [],
        );
      });
      test("on external addresses, only sources in monitoring.from can read the metrics", () => {
        for (const [own, friend, stranger] of [
          [BALANCER_IPV4, OTHER_CLIENT, UNLIMITED_CLIENT],
          [`[${BALANCER_IPV6}]`, OTHER_CLIENT6, SAME_64],
        ] as const) {
          const url = `http://${own}:${METRICS_PORT}/metrics`;
          assert.ok(isServed(sandbox(), url, friend), friend);
          assert.ok(!isServed(sandbox(), url, stranger), stranger);
        }
      });
      test("addresses in clients.unlimited are exempt from the limit", async () => {
        await sandbox().holdIdleConnections(2 * CONNECTION_LIMIT, UNLIMITED_CLIENT, VIP, 443);
        assert.ok(isServed(sandbox(), `https://${VIP}/`, UNLIMITED_CLIENT));
      });
    },
  );

  const lowerTotalLimit = (planned: Plan): void => {
    for (const { haproxy } of planned.loadBalancers)
      for (const { limits } of haproxy.frontends) if (limits) limits.total = CONNECTION_LIMIT;
  };
  describeWithHaproxy("one port reaches its total connection limit", lowerTotalLimit, (sandbox) => {
    test("the other ports still respond", async () => {
      await sandbox().holdIdleConnections(CONNECTION_LIMIT, UNLIMITED_CLIENT, VIP, 443);
      await waitUntilRefused(sandbox(), `https://${VIP}/`, OTHER_CLIENT);
      assert.ok(isServed(sandbox(), `http://${VIP}/`, OTHER_CLIENT));
    });
  });
}
