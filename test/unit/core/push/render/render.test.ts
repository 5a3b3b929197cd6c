import assert from "node:assert/strict";
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { bundleFiles } from "../../../../../core/push/render/bundle.ts";
import { EXPECTED_FOLDER, goldenCases } from "../../../../daemons/cases.ts";
import { assertPlanFollowsSpec } from "../../../../support/oracle/oracle.ts";
import { specOf } from "../../../../support/specs.ts";

/** `UPDATE_GOLDEN=1` regenerates the golden files. Review the result with `git diff`. */
const update = process.env.UPDATE_GOLDEN === "1";

describe("golden files", () => {
  const cases = goldenCases();

  for (const { name, stack, files } of cases) {
    test(name, () => {
      assertPlanFollowsSpec(specOf(stack));
      const path = join(EXPECTED_FOLDER, `${name}.txt`);
      const text = bundleFiles(files);
      if (update) writeFileSync(path, text);
      assert.equal(text, readFileSync(path, "utf8"));
    });
  }

  test("no golden file is unused", () => {
    assert.deepEqual(readdirSync(EXPECTED_FOLDER).sort(), cases.map(({ name }) => `${name}.txt`).sort());
  });
});
