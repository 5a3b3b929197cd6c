import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { exec, type ExecResult } from "../../../../clients/process/exec.ts";
import { temporaryFolder } from "../../../support/folder.ts";

const ROOT = join(import.meta.dirname, "../../../..");

/** Runs `recover run` on an empty state. The fake `pulumi preview` prints `preview` and exits with `code`. */
async function runRecoverOnEmptyState(preview: object, code: number): Promise<ExecResult> {
  const folder = temporaryFolder();
  try {
    const pulumi = `#!/bin/sh
case $* in
*export*) echo '{"version":3,"deployment":{}}' ;;
preview*) echo '${JSON.stringify(preview)}'; exit ${code} ;;
esac
`;
    writeFileSync(join(folder.path, "pulumi"), pulumi, { mode: 0o755 });
    const env = { ...process.env, PATH: `${folder.path}:${process.env.PATH!}` };
    const args = ["commands/bin.js", "recover", "run", "--stack", `empty-${process.pid}`];
    return await exec(process.execPath, args, { cwd: ROOT, env });
  } finally {
    folder.remove();
  }
}

test("recover run prints the next step if neither the state nor the stack file has cloud resources", async () => {
  const { code, stdout, stderr } = await runRecoverOnEmptyState({ steps: [] }, 0);
  assert.equal(code, 0, stderr);
  assert.match(stdout, /^Next, run: pulumi up --stack empty-\d+, or pulumi destroy\n$/);
});

test("recover run prints the validation error if the state is empty and the stack file is invalid", async () => {
  const diagnostics = [{ severity: "error", message: "ha-cluster:vips is missing" }];
  const { code, stderr } = await runRecoverOnEmptyState({ diagnostics }, 255);
  assert.deepEqual([code, stderr], [2, "ha-cluster:vips is missing\n"]);
});
