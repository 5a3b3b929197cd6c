import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { Stack } from "../../clients/pulumi/stack";
import { fc } from "../support/randomCases";
import { type Command, type Cut, cutShort, everythingIsKnown, recovered } from "./interruptRun";
import { engineOf } from "./engine";

/** Where a run is cut. `lines`: how many such there are; three or more unless given. */
export type Point = Pick<Cut, "at"> & { once?: (stack: Stack) => Promise<boolean>; lines?: number };

const HITS = fc.record({
  whom: fc.constantFrom("engine" as const, "plugin" as const, "program" as const),
  signal: fc.constantFrom("SIGINT" as const, "SIGHUP" as const, "SIGTERM" as const, "SIGKILL" as const),
  line: fc.nat(5),
});

/** The plugin is the one that is at work then: another may not have begun. */
function whomOf(whom: "engine" | "plugin" | "program", { at }: Point, command: Command): Cut["whom"] {
  if (typeof command !== "string") return "verb";
  if (whom === "engine") return whom;
  // Deletes come when it has ended.
  if (whom === "program") return at.source.includes("delet") ? "engine" : whom;
  return at.source.includes("Command") ? "command" : "openstack";
}

/** Draws who is hit by what, and at which of the lines that fit. */
export class DrawnCuts {
  readonly seed: number;
  private count = 0;

  /** @param seed unless the environment has a SEED */
  constructor(seed: number) {
    this.seed = Number(process.env["SEED"] ?? seed);
  }

  /** After the cut and one command no lock is left, and state and cloud know each other. @returns whether that point came */
  async cut(t: TestContext, stack: Stack, command: Command, point: Point): Promise<boolean> {
    const { at, once, lines = 3 } = point;
    const { signal, ...hit } = fc.sample(HITS, { numRuns: ++this.count, seed: this.seed }).at(-1)!;
    const [whom, nth] = [whomOf(hit.whom, point, command), once ? 1 : 1 + (hit.line % lines)];
    const cut: Cut = { at, signal, whom, nth, ...(once && { once: () => once(stack) }) };
    const came = (await cutShort(stack, command, cut)) !== undefined;
    t.diagnostic(`seed ${this.seed}, ${String(at)} ${nth}: ${came ? `${signal} to ${whom}` : "it came to its end"}`);
    t.diagnostic((await recovered(stack)).trim().split("\n").join("; "));
    assert.equal(engineOf(stack.options.state!, stack.options.name), undefined);
    await everythingIsKnown(stack);
    return came;
  }
}
