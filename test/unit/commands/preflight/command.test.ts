import assert from "node:assert/strict";
import { test } from "node:test";
import { REFUSAL_WARNING_PREFIX } from "../../../../core/diff/checkOverwrite.ts";
import { formatProblems } from "../../../../core/config/problems.ts";
import type { Stack } from "../../../../clients/pulumi/stack.ts";
import { runCloudPreflight } from "../../../../commands/preflight/command.ts";

async function exitCodeAfter(code: number, severity: string, message: string): Promise<number> {
  const stdout = JSON.stringify({ diagnostics: [{ severity, message }] });
  const stack = { preview: () => Promise.resolve({ code, stdout, stderr: "" }) };
  return (await runCloudPreflight(stack as unknown as Stack)).code;
}

test("preflight exits with 1 if `up` would be refused, and with 2 if the preview fails for another reason", async () => {
  const problem = { path: "image", cause: "is unknown", hint: "choose another image" };
  assert.equal(await exitCodeAfter(255, "error", formatProblems([problem], "stack acme")), 1);
  assert.equal(await exitCodeAfter(255, "error", formatProblems([problem, problem], "stack acme")), 1);
  assert.equal(await exitCodeAfter(0, "warning", `${REFUSAL_WARNING_PREFIX} reason`), 1);
  assert.equal(await exitCodeAfter(0, "warning", "another warning"), 0);
  assert.equal(await exitCodeAfter(255, "error", "connection refused"), 2);
});
