import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { fc } from "../../support/randomCases.ts";
import {
  type InterruptibleCommand,
  type RunInterruption,
  interruptRun,
  assertStateMatchesCloud,
  recoverRun,
} from "./interruptRun.ts";
import { findEnginePid } from "./engine.ts";

/** Where to interrupt a run. `lines` is the number of matching output lines to choose from. Default: 3. */
export type InterruptionPoint = Pick<RunInterruption, "at"> & {
  once?: (stack: Stack) => Promise<boolean>;
  lines?: number;
};

const RANDOM_CHOICES = fc.record({
  whom: fc.constantFrom("engine" as const, "plugin" as const, "program" as const),
  signal: fc.constantFrom("SIGINT" as const, "SIGHUP" as const, "SIGTERM" as const, "SIGKILL" as const),
  line: fc.nat(5),
});

/** Chooses the process to signal. "plugin" means the provider of that step, as the other may not be running yet. */
function chooseTarget(
  whom: "engine" | "plugin" | "program",
  { at }: InterruptionPoint,
  command: InterruptibleCommand,
): RunInterruption["whom"] {
  if (typeof command !== "string") return "cli";
  if (whom === "engine") return whom;
  // Pulumi deletes resources after the program has exited.
  if (whom === "program") return at.source.includes("delet") ? "engine" : whom;
  return at.source.includes("Command") ? "command" : "openstack";
}

/** Interrupts runs with a randomly chosen signal, target process and matching output line. */
export class RandomInterruptions {
  readonly seed: number;
  private count = 0;

  /** @param seed the random seed, which the environment variable SEED overrides */
  constructor(seed: number) {
    this.seed = Number(process.env["SEED"] ?? seed);
  }

  /**
   * Interrupts a run, and asserts that `recover run` removes the lock and makes the state match the cloud.
   *
   * @returns whether the run reached the interruption point
   */
  async interrupt(
    t: TestContext,
    stack: Stack,
    command: InterruptibleCommand,
    point: InterruptionPoint,
  ): Promise<boolean> {
    const { at, once, lines = 3 } = point;
    const { signal, ...choice } = (await fc.sample(RANDOM_CHOICES, { numRuns: ++this.count, seed: this.seed })).at(-1)!;
    const [whom, nth] = [chooseTarget(choice.whom, point, command), once ? 1 : 1 + (choice.line % lines)];
    const interrupt: RunInterruption = { at, signal, whom, nth, ...(once && { once: () => once(stack) }) };
    const wasInterrupted = (await interruptRun(stack, command, interrupt)) !== undefined;
    t.diagnostic(
      `seed ${this.seed}, ${String(at)} ${nth}: ${wasInterrupted ? `${signal} to ${whom}` : "not interrupted"}`,
    );
    t.diagnostic((await recoverRun(stack)).trim().split("\n").join("; "));
    assert.equal(findEnginePid(stack.options.state!, stack.options.name), undefined);
    await assertStateMatchesCloud(stack);
    return wasInterrupted;
  }
}
