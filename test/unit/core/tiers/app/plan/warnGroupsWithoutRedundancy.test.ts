import assert from "node:assert/strict";
import { test } from "node:test";
import { validateAndPlan } from "../../../../../../core/plan/load.ts";
import { assertPlanFollowsSpec } from "../../../../../support/oracle/oracle.ts";
import { dualStack } from "../../../../../support/specs.ts";

test("small groups are planned and rendered, with a warning for each that is in one datacenter", () => {
  const appServers = {
    app: { perDatacenter: { dc3: 0 }, flavor: { dc1: "m1.small", dc2: "m1.medium" } },
    batch: { perDatacenter: { dc1: 2 } },
    staging: { perDatacenter: { dc3: 1 }, release: ".", jobs: { mail: { schedule: "@daily", command: "true" } } },
  };
  const services = { web: { http: 80, servers: "app" }, staging: { http: 81, servers: "staging" } };
  const stack = dualStack({ appServers, services, certificates: {} });
  const { spec, plan, problems, warnings } = validateAndPlan(stack, "dev", new Date());
  assert.deepEqual(problems, []);
  assert.deepEqual(plan!.appServers.map(({ id }) => id).sort(), [
    "app-dc1-1",
    "app-dc2-1",
    "batch-dc1-1",
    "batch-dc1-2",
    "staging-dc3-1",
  ]);
  assertPlanFollowsSpec(spec!, plan);
  assert.deepEqual(warnings.map(({ path, cause }) => `${path} ${cause.split(":")[0]!}`).sort(), [
    "appServers.batch.perDatacenter puts all servers in dc1, which is not highly available",
    "appServers.staging.perDatacenter gives the group one server, which is not highly available",
  ]);
});
