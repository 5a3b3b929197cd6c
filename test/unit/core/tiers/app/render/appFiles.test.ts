import assert from "node:assert/strict";
import { test } from "node:test";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { APP_OOM_POLICY_FILE, renderAppUnit } from "../../../../../../core/tiers/app/render/appFiles.ts";
import { renderRuntimeFiles, RUNTIMES } from "../../../../../../core/tiers/app/runtimes.ts";
import { dualStack, specOf } from "../../../../../support/specs.ts";

for (const runtime of Object.keys(RUNTIMES))
  test(`${runtime}: the application survives an OOM kill of one process, and has no restart limit`, () => {
    const [app] = createPlan(specOf(dualStack({ appServers: { app: { runtime, perDatacenter: 1 } } }))).appServers;
    const services = renderRuntimeFiles(app!).filter(({ path }) => path.endsWith(".service"));
    for (const unit of [renderAppUnit(app!) + APP_OOM_POLICY_FILE.text, ...services.map(({ text }) => text)])
      for (const line of ["OOMPolicy=continue", "StartLimitIntervalSec=0"])
        assert.ok(unit.split("\n").includes(line), unit);
  });

test("java: uploads and compiled pages are stored on disk, and deleted at every start", () => {
  const [app] = createPlan(
    specOf(dualStack({ appServers: { app: { runtime: "java", perDatacenter: 1 } } })),
  ).appServers;
  const unit = renderAppUnit(app!);
  for (const text of [unit, ...renderRuntimeFiles(app!).map((each) => each.text)]) assert.doesNotMatch(text, /\/run\//);
  const [, temporary, base] = /-Djava\.io\.tmpdir=(\S+) .*-Dcatalina\.base=(\S+) /.exec(unit)!;
  assert.match(unit, new RegExp(`^ExecStartPre=/bin/rm -rf ${temporary} ${base}/work$`, "m"));
});
