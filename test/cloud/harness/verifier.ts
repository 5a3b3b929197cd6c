import assert from "node:assert/strict";
import type { ExecResult } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import type { Finding } from "../../../commands/verify/finding.ts";
import { runCliStreaming } from "./support.ts";

export type JsonFinding = Omit<Finding, "repair"> & { repairable: boolean };

/** Runs `ha-cluster verify` on one stack. */
export class Verifier {
  private readonly stack: Stack;
  private readonly wrapper: readonly string[];

  /** @param wrapper see {@link runCliStreaming} */
  constructor(stack: Stack, wrapper: readonly string[] = []) {
    this.stack = stack;
    this.wrapper = wrapper;
  }

  run(...options: string[]): Promise<ExecResult> {
    return runCliStreaming("verify", this.stack, options, () => undefined, this.wrapper);
  }

  async findings(): Promise<{ code: number; found: JsonFinding[] }> {
    const { code, stdout, stderr } = await this.run("--json");
    assert.notEqual(stdout, "", stderr);
    return { code, found: (JSON.parse(stdout) as { findings: JsonFinding[] }).findings };
  }

  /** Waits until `verify` reports no finding, except those that match `expected`. */
  async waitUntilClean(expected?: RegExp): Promise<void> {
    await until(
      "`verify` to report no finding",
      () => this.findings(),
      ({ code, found }) => code === 0 && found.every((finding) => expected?.test(finding.found)),
      { seconds: 90 },
    );
  }
}
