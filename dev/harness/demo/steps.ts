import { interruptSignal, awaitUnlessInterrupted } from "../../../clients/process/interruption.ts";

/** Runs the steps of the demo in sequence, and prints how long each took. */
export class DemoSteps {
  private readonly startedAt = Date.now();
  private readonly completedSteps: { title: string; seconds: number }[] = [];

  /** Runs a step to completion, unless the demo was already interrupted. Prints any string that the step returns. */
  async run(title: string, work: () => Promise<unknown>): Promise<void> {
    interruptSignal.throwIfAborted();
    const began = Date.now();
    process.stdout.write(`\n● ${title}\n`);
    const output = await work();
    if (typeof output === "string" && output !== "") console.log(output.replace(/^/gm, "    "));
    const seconds = (Date.now() - began) / 1000;
    this.completedSteps.push({ title, seconds });
    console.log(`  done in ${seconds.toFixed(1)} s`);
  }

  /** Runs a step that changes nothing, and can therefore be abandoned as soon as the demo is interrupted. */
  runReadOnly(title: string, work: () => Promise<unknown>): Promise<void> {
    return this.run(title, () => awaitUnlessInterrupted(work()));
  }

  printSummary(): void {
    console.log("\nSummary");
    for (const { title, seconds } of this.completedSteps)
      console.log(`  ${seconds.toFixed(1).padStart(6)} s  ${title}`);
    console.log(`  ${((Date.now() - this.startedAt) / 1000).toFixed(1).padStart(6)} s  total`);
  }
}
