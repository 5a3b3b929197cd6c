import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { ROOT } from "../../clients/lab/paths";
import { until } from "../../clients/poll";
import { METRICS_PORT } from "../../core/plan/haproxy";
import { createPlan, type Plan } from "../../core/plan/plan";
import { existing, specOf } from "../support/specs";
import { Passage, VIP, VIP6 } from "./releases/passage";
import { type Reader, READERS, readerRoots } from "./releases/roots";

const MOST = 20;
/** The load balancer's own addresses. */
const [OWN, OWN6] = ["203.0.113.11", "2001:db8:45:67a1::1"];

const [SILENT, OTHER, OFFICE] = ["192.0.2.66", "192.0.2.67", "192.0.2.7"];
const [SILENT6, SAME_64, OTHER6] = ["2001:db8:a:1::1", "2001:db8:a:1::2", "2001:db8:a:2::1"];

let roots: Record<Reader, string>;
before(async () => {
  roots = await readerRoots();
});

for (const release of READERS) {
  /** Declares a suite whose tests share one HAProxy, with the client addresses added to its network. */
  const passing = (title: string, change: (planned: Plan) => void, tests: (open: () => Passage) => void): void => {
    describe(`${release}: ${title}`, () => {
      let passage: Passage;
      before(async () => {
        const clients = { connections: MOST, unlimited: [OFFICE] };
        const planned = createPlan(specOf(existing(release, { clients, monitoring: { from: [OTHER, OTHER6] } })));
        change(planned);
        passage = await Passage.open(planned, roots[release]);
        for (const address of [SILENT, OTHER, OFFICE, SILENT6, SAME_64, OTHER6, OWN, OWN6])
          passage.inside(`ip address add ${address} dev lo`);
      });
      after(() => passage.close());
      tests(() => passage);
    });
  };

  const served = (passage: Passage, url: string, from: string): boolean =>
    passage.curl(url, `--max-time 2 --interface ${from}`).startsWith("HTTP/");

  const refused = (passage: Passage, url: string, from: string): Promise<boolean> =>
    until(
      `${from} to be refused`,
      () => Promise.resolve(served(passage, url, from)),
      (answered) => !answered,
    );

  passing(
    "one client reaches its connection limit",
    () => undefined,
    (passage) => {
      test("that client is refused, and other clients are served", async () => {
        await passage().hold(MOST, SILENT, VIP, 443);
        await refused(passage(), `https://${VIP}/`, SILENT);
        assert.ok(served(passage(), `https://${VIP}/`, OTHER));
        assert.ok(served(passage(), `http://${VIP}/`, SILENT), "the limit must apply per port");
      });
      test("an IPv6 /64 counts as one client", async () => {
        await passage().hold(MOST, SILENT6, VIP6.slice(1, -1), 443);
        await refused(passage(), `https://${VIP6}/`, SAME_64);
        assert.ok(served(passage(), `https://${VIP6}/`, OTHER6));
      });
      test("the metrics count refused connections", () => {
        const told = passage().curl(`http://198.51.100.11:${METRICS_PORT}/metrics`);
        assert.match(told, /^haproxy_frontend_denied_connections_total\{proxy="https-in"\} [1-9]/m);
      });
      test("every metric named in docs/monitor.md exists", () => {
        const told = passage().curl(`http://198.51.100.11:${METRICS_PORT}/metrics`);
        const named = readFileSync(join(ROOT, "docs", "monitor.md"), "utf8").match(/\bhaproxy_\w+/g)!;
        assert.deepEqual(
          named.filter((name) => !told.includes(`\n${name}{`)),
          [],
        );
      });
      test("on external addresses, only sources in monitoring.from can read the metrics", () => {
        for (const [own, friend, stranger] of [
          [OWN, OTHER, OFFICE],
          [`[${OWN6}]`, OTHER6, SAME_64],
        ] as const) {
          const url = `http://${own}:${METRICS_PORT}/metrics`;
          assert.ok(served(passage(), url, friend), friend);
          assert.ok(!served(passage(), url, stranger), stranger);
        }
      });
      test("addresses in clients.unlimited are exempt from the limit", async () => {
        await passage().hold(2 * MOST, OFFICE, VIP, 443);
        assert.ok(served(passage(), `https://${VIP}/`, OFFICE));
      });
    },
  );

  const narrow = (planned: Plan): void => {
    for (const { haproxy } of planned.loadBalancers)
      for (const { limits } of haproxy.frontends) if (limits) limits.total = MOST;
  };
  passing("one port reaches its total connection limit", narrow, (passage) => {
    test("the other ports still respond", async () => {
      await passage().hold(MOST, OFFICE, VIP, 443);
      await refused(passage(), `https://${VIP}/`, OTHER);
      assert.ok(served(passage(), `http://${VIP}/`, OTHER));
    });
  });
}
