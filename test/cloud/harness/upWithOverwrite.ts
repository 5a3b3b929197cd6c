import assert from "node:assert/strict";
import type { Stack } from "../../../clients/pulumi/stack.ts";

/** Asserts that `up` refuses to overwrite the last deployment, then repeats it with HA_CLUSTER_OVERWRITE_RUN. */
export async function upWithOverwrite(stack: Stack, older: "state" | "checkout", args: string[]): Promise<void> {
  const file = ["--stack", stack.options.name, "--config-file", stack.options.configFile!];
  const { code, stdout, stderr } = await stack.pulumi(["up", "--yes", "--skip-preview", ...file]);
  assert.notEqual(code, 0);
  const refusal = /\((\w+)\)\n +.* the last deployment: pulumi up (\d+), \S+@\S+ .*at /.exec(stdout);
  assert.ok(refusal?.[1] === older, stdout + stderr);
  await stack.up(args, { env: { ...stack.env, HA_CLUSTER_OVERWRITE_RUN: refusal[2] } });
}
