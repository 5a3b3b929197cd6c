import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderServerFiles } from "../../../core/push/render/serverFiles.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { dualStack, specOf } from "../../support/specs.ts";
import { bootApp, pushApp } from "../harness/apps.ts";
import { assertDone } from "../harness/databases.ts";
import { requestApp } from "../harness/releases.ts";
import { Site } from "../harness/site.ts";

test("a group's only server starts again after it was recreated, and runs jobs without any load balancer", async (t) => {
  const site = Site.open();
  t.after(() => site.close());
  const plan = createPlan(specOf(dualStack({ appServers: { app: { perDatacenter: { dc3: 1 } } } })));
  const node = { ...plan.appServers[0]!, jobs: { report: { schedule: "* * * * *", command: "echo the job ran" } } };
  const machine = await bootApp(site, "app1", node);

  const files = bundleFiles(renderServerFiles(plan, node, readNodeFiles().samples));
  const { stdout } = assertDone(await pushApp(machine, node, files));
  assert.match(stdout, /^warning: .* is the only server of its group, and has no release/m);
  assert.match(await requestApp(machine, node), /"datacenter":"dc3"/);

  await machine.output("systemctl start app-job-report");
  await until(
    "the job to run",
    () => machine.output("journalctl -o cat -u 'app-*'"),
    (journal) => /^the job ran$/m.test(journal),
  );
});
