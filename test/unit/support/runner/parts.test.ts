import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { type SuitePart, runPart } from "../../../support/runner/parts.ts";
import { temporaryFolder } from "../../../support/folder.ts";

const part = (command: SuitePart["command"], more: Partial<SuitePart> = {}): SuitePart => ({
  ...{ name: "a part", command, count: "exit" as const },
  ...more,
});

const silent = () => undefined;
const FAILED = { passed: 0, failed: 1, skipped: 0 };

test("a command counts as one test, at either priority", async () => {
  for (const isLowPriority of [false, true]) {
    assert.deepEqual((await runPart(part(["true"], { isLowPriority }), silent)).counts, {
      ...FAILED,
      passed: 1,
      failed: 0,
    });
    const { counts, failures } = await runPart(part(["sh", "-c", "echo why; exit 3"], { isLowPriority }), silent);
    assert.deepEqual([counts, failures], [FAILED, "why"]);
  }
});

test("a suite part that cannot run or writes no report counts as one failure, without throwing", async () => {
  for (const each of [part(["/nowhere/at-all"]), part(["true"], { count: "node" })]) {
    const { counts, failures } = await runPart(each, silent);
    assert.deepEqual(counts, FAILED);
    assert.match(failures, /ENOENT/);
  }
});

test("skipped tests, tests that never ran, and suites do not count as passed", async (t) => {
  const folder = temporaryFolder();
  t.after(() => folder.remove());
  const file = join(folder.path, "some.test.js");
  writeFileSync(
    file,
    `const { before, describe, test } = require("node:test");
    const fails = () => { throw new Error("meant"); };
    describe("good", () => { test("a", () => {}); test.skip("b", () => {}); test.todo("c", () => {}); test("d", (t) => t.skip()); });
    describe("bad", () => { before(fails); test("e", () => {}); });
    test("f", fails);`,
  );
  const inner = part([process.execPath, file], { count: "node", env: { NODE_TEST_CONTEXT: undefined } });
  assert.deepEqual((await runPart(inner, silent)).counts, { passed: 1, failed: 2, skipped: 3 });
});
