import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { exec, type ExecResult } from "../../../clients/exec";
import { temporaryFolder } from "../../support/folder";

const ROOT = join(__dirname, "..", "..", "..");

/** `recover run` on a stack whose state has nothing. @param preview what pulumi answers, and with which exit code */
async function recovered(preview: object, code: number): Promise<ExecResult> {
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
    const args = ["--import", "tsx", "cli/main.ts", "recover", "run", "--stack", `empty-${process.pid}`];
    return await exec(process.execPath, args, { cwd: ROOT, env });
  } finally {
    folder.remove();
  }
}

test("where neither state nor stack file has anything of a cloud's, recover run says how to go on", async () => {
  const { code, stdout, stderr } = await recovered({ steps: [] }, 0);
  assert.equal(code, 0, stderr);
  assert.match(stdout, /^Next, run: pulumi up --stack empty-\d+, or pulumi destroy\n$/);
});

test("where the state has nothing and the stack file is refused, recover run says why", async () => {
  const diagnostics = [{ severity: "error", message: "ha-cluster:vips is missing" }];
  const { code, stderr } = await recovered({ diagnostics }, 255);
  assert.deepEqual([code, stderr], [2, "ha-cluster:vips is missing\n"]);
});
