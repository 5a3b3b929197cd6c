import assert from "node:assert/strict";
import { test } from "node:test";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import { until } from "../../clients/process/poll.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { dualStack, specOf } from "../support/specs.ts";
import { HaproxySandbox, VIP } from "./harness/haproxySandbox.ts";
import { prepareReleaseRoots } from "./harness/roots.ts";

for (const release of ["debian-12", "debian-13"] as const)
  test(`${release}: a server that returns from a drain gets requests while others are queued`, async (t) => {
    const plan = createPlan(specOf(dualStack({ services: { web: { http: 80, maxConnectionsPerServer: 1 } } })));
    const sandbox = await HaproxySandbox.open(plan, (await prepareReleaseRoots())[release]);
    t.after(() => sandbox.close());
    const ask = (command: string): string =>
      sandbox.run(
        `sh ${ROOT}/core/push/server/ask.sh unix ${sandbox.tree.hostPath("/run/haproxy/admin.sock")} '${command}'`,
      );
    const [, ...drained] = sandbox.statistics("web", "svname");
    // The agent drains a server by its weight.
    for (const server of drained) ask(`set weight web/${server} 0%`);
    sandbox.run(`for _ in 1 2; do curl -s --max-time 20 'http://${VIP}/?after=20' >/dev/null 2>&1 & done`);
    await until(
      "a queued request",
      () => Promise.resolve(ask("show stat -1 2 -1")),
      (statistics) => statistics.includes("\nweb,BACKEND,1,"),
    );
    ask(`set weight web/${drained[0]!} 100%`);
    assert.match(sandbox.curl(`http://${VIP}/`), /^HTTP\/1.1 200/);
  });
