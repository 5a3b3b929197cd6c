import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { readStackFile } from "../../../core/config/readStackFile.ts";
import { listSchemaKeys } from "../../../dev/package/stackKeys.ts";
import { stackFileSchema } from "../../../core/config/schema/stackFile.ts";
import { validateAndPlan } from "../../../core/plan/load.ts";
import { assertStillHas, RELEASES } from "./released.ts";

test("the stack file accepts every released key", () => {
  const keys = listSchemaKeys(stackFileSchema).map(({ key }) => key);
  assertStillHas("stack-keys", keys);
});

for (const release of RELEASES)
  test(`the stack file of ${release} is accepted`, () => {
    const { raw, problems } = readStackFile(join(import.meta.dirname, "released", release, "Pulumi.dev.yaml"));
    const { plan, problems: refusals } = validateAndPlan(raw, "dev", new Date());
    assert.deepEqual([...problems, ...refusals], []);
    assert.equal(plan?.loadBalancers.length, 3);
  });
