import assert from "node:assert/strict";
import { test } from "node:test";
import { computeClusterChange } from "../../../../core/diff/change.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { watchServerFailures } from "../../../../program/cloud/serverFailures.ts";
import type { Problem } from "../../../../core/config/problems.ts";
import { type CloudSession, CloudHttpError } from "../../../../clients/openstack/session.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { dualStack, specOf } from "../../../support/specs.ts";

test("the failure watcher keeps polling Nova after an error, reports each server once, and stops if the login is refused", async (t) => {
  // The watcher does not keep the process alive by itself.
  const deadline = setTimeout(() => undefined, 60_000);
  t.after(() => clearTimeout(deadline));
  const servers = ["dev-lb-dc1", "other"].map((name) => ({
    id: name,
    name,
    fault: { message: "No valid host was found." },
  }));
  const statuses = [503, 200, 200, 401];
  const read = (): Promise<unknown> => {
    const status = statuses.shift();
    return status === 200 ? Promise.resolve({ servers }) : Promise.reject(new CloudHttpError(status!, "failed"));
  };
  const told: Problem[] = [];
  const change = computeClusterChange(createPlan(specOf(dualStack())), parseDeployedState([]));
  await watchServerFailures(
    change,
    () => Promise.resolve({ read } as unknown as CloudSession),
    (news) => told.push(...news),
  );
  assert.deepEqual(statuses, []);
  assert.equal(told.length, 1);
  assert.match(
    `${told[0]!.cause} ${told[0]!.hint}`,
    /cannot create dev-lb-dc1 .*No valid host.* the zone has no capacity/,
  );
});
