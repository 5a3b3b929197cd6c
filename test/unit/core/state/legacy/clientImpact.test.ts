import assert from "node:assert/strict";
import { test } from "node:test";
import { describeClientImpact } from "../../../../../core/state/legacy/clientImpact";
import { parseDeployedState } from "../../../../../core/state/parseState";
import { createPlan } from "../../../../../core/plan/plan";
import { dualStack, type RawStack, specOf } from "../../../../support/specs";
import { stateOf, toBundles } from "../../../../support/state";

function deploy(web: RawStack, clients: RawStack): ReturnType<typeof parseDeployedState> {
  const keys = { services: { web: { http: 80, ...web } }, clients, appServers: { app: { runtime: "java" } } };
  return parseDeployedState(stateOf(createPlan(specOf(dualStack(keys)))));
}

const STRICT = { healthCheck: { path: "/healthz", timeout: 2 }, maxUploadsPerClient: 16, maxConnectionsPerServer: 11 };

test("the preview names each relaxed limit once, with the key that restores it", () => {
  const strict = deploy({ ...STRICT, httpReuse: "never" }, { abortOnClose: false });
  const keys = describeClientImpact(strict, toBundles(deploy({}, {}))).map((line) => /`(.*?)`/.exec(line)![1]);
  assert.deepEqual(keys, [
    "services.<name>.healthCheck.path: /healthz",
    "services.<name>.healthCheck.timeout: 2",
    "clients.abortOnClose: false",
    "services.<name>.maxConnectionsPerServer",
    "services.<name>.httpReuse: never",
    "services.web.maxUploadsPerClient: 16",
  ]);
  assert.deepEqual(describeClientImpact(strict, toBundles(strict)), []);
});
