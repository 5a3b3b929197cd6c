import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { ExecResult } from "../../../clients/process/exec.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { runCliStreaming } from "./support.ts";

/** Runs `ha-cluster drill` at a low request rate. `echo` receives the output as it is printed. */
export async function runDrill(
  stack: Stack,
  args: string[],
  echo: (text: string) => void = () => undefined,
): Promise<ExecResult> {
  const folder = temporaryFolder();
  try {
    return await runCliStreaming("drill", stack, [...args, "--rate", "2", "--yes", "--out", folder.path], echo);
  } finally {
    folder.remove();
  }
}

/**
 * Asserts that a gap in a drill's output is shorter than the fault, and that the drill met every guarantee except for
 * the time limits. Those depend on the load of the machine, so `npm run bench:failover` judges them.
 *
 * @returns the gap in seconds
 */
export function assertResumedDuringFault({ stdout, stderr }: ExecResult, traffic: "writes" | "IPv4"): number {
  const [, time, unit] =
    new RegExp(`^Gap ${traffic} +([\\d.]+) (m?s) `, "m").exec(stdout) ?? assert.fail(stdout + stderr);
  const gap = Number(time) / (unit === "ms" ? 1000 : 1);
  assert.ok(gap < Number(/^For (\d+) s/m.exec(stdout)![1]), stdout);
  assert.doesNotMatch(stdout, /^FAILED(?!.*\d s\b)/m);
  return gap;
}

/**
 * Injects a writer fault, and asserts that writes pause and then resume while it lasts.
 *
 * @param holdSeconds the duration of the fault, which should leave a busy machine ample time to fail over
 */
export async function drillWriter(
  t: TestContext,
  stack: Stack,
  tier: string,
  fault = "writer-cut-off",
  holdSeconds = 20,
): Promise<void> {
  const result = await runDrill(stack, ["--fault", fault, "--of", tier, "--hold", `${holdSeconds}`]);
  const gap = assertResumedDuringFault(result, "writes");
  const [, lost] = /^Lost writes +(\d+ of [1-9]\d*)/m.exec(result.stdout) ?? assert.fail(result.stdout);
  t.diagnostic(`${tier}, ${fault}: gap ${gap} s, ${lost!} lost`);
  assert.ok(gap > 0.8, `the fault must interrupt writes\n${result.stdout}`);
}
