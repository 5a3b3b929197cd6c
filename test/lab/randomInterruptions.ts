import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { Stack } from "../../clients/pulumi/stack";
import { fc } from "../support/randomCases";
import { type Command, type Cut, cutShort, everythingIsKnown, recovered } from "./interruptRun";
import { engineOf } from "./engine";

/** Where to interrupt a run. `lines` is the number of matching output lines to choose from. Default: 3. */
export type Point = Pick<Cut, "at"> & { once?: (stack: Stack) => Promise<boolean>; lines?: number };

const HITS = fc.record({
  whom: fc.constantFrom("engine" as const, "plugin" as const, "program" as const),
  signal: fc.constantFrom("SIGINT" as const, "SIGHUP" as const, "SIGTERM" as const, "SIGKILL" as const),
  line: fc.nat(5),
});

/** Chooses the process to signal. "plugin" means the provider of that step, as the other may not be running yet. */
function whomOf(whom: "engine" | "plugin" | "program", { at }: Point, command: Command): Cut["whom"] {
  if (typeof command !== "string") return "cli";
  if (whom === "engine") return whom;
  // Pulumi deletes resources after the program has exited.
  if (whom === "program") return at.source.includes("delet") ? "engine" : whom;
  return at.source.includes("Command") ? "command" : "openstack";
}

/** Interrupts runs with a randomly chosen signal, target process and matching output line. */
export class DrawnCuts {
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
  async cut(t: TestContext, stack: Stack, command: Command, point: Point): Promise<boolean> {
    const { at, once, lines = 3 } = point;
    const { signal, ...hit } = fc.sample(HITS, { numRuns: ++this.count, seed: this.seed }).at(-1)!;
    const [whom, nth] = [whomOf(hit.whom, point, command), once ? 1 : 1 + (hit.line % lines)];
    const cut: Cut = { at, signal, whom, nth, ...(once && { once: () => once(stack) }) };
    const came = (await cutShort(stack, command, cut)) !== undefined;
    t.diagnostic(`seed ${this.seed}, ${String(at)} ${nth}: ${came ? `${signal} to ${whom}` : "not interrupted"}`);
    t.diagnostic((await recovered(stack)).trim().split("\n").join("; "));
    assert.equal(engineOf(stack.options.state!, stack.options.name), undefined);
    await everythingIsKnown(stack);
    return came;
  }
}
