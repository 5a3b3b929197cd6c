import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { exec } from "../../../../clients/process/exec.ts";
import { ROOT } from "../../../../dev/harness/lab/paths.ts";
import { temporaryFolder } from "../../../support/folder.ts";

/** A step that logs what the journey does, with the faults that FAULTS lists. */
const renderStep = (folder: string): string => `
import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { test } from "node:test";
import { createStepDescriber } from "${join(ROOT, "test/support/runner/journey.ts")}";

const faults = process.env.FAULTS.split(" ");
const log = (event) => async () => {
  appendFileSync("${folder}/events", event + " ");
  assert.ok(faults[0] !== event || !faults.shift());
};
const describeStep = createStepDescriber({ progressFile: "${folder}/progress", emptyLab: log("empty") });
describeStep(process.env.STEP, "step", { build: log("build"), checkHealth: log("check") }, () => test("", log("test")));
`;

test("a step continues only on the healthy cluster of an earlier step of its journey that passed", async (t) => {
  const folder = temporaryFolder();
  t.after(() => folder.remove());
  const [file, log] = [join(folder.path, "step.mjs"), join(folder.path, "events")];
  writeFileSync(file, renderStep(folder.path));
  for (const [STEP, FAULTS, events, exitCode] of [
    ["one/1", "", "empty build test check", 0],
    ["one/2", "test", "check test check", 1],
    ["one/3", "", "empty build test check", 0],
    ["one/4", "check", "check empty build test check", 0],
    ["one/4", "", "empty build test check", 0],
    ["two/5", "check", "empty build test check", 1],
    ["two/6", "build", "empty build", 1],
  ] as const) {
    writeFileSync(log, "");
    const { code } = await exec(process.execPath, [file], { env: { PATH: process.env.PATH, STEP, FAULTS } });
    assert.deepEqual([readFileSync(log, "utf8").trim(), code], [events, exitCode], STEP);
  }
});
