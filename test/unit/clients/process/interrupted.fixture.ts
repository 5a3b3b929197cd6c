import { appendFileSync, existsSync } from "node:fs";
import { join } from "node:path";
import { confirm } from "../../../../commands/shared/confirm.ts";
import { runCommand } from "../../../../commands/runCommand.ts";
import { DemoSteps } from "../../../../dev/harness/demo/steps.ts";
import { setInterruptHandlers } from "../../../../clients/process/interruption.ts";
import { until } from "../../../../clients/process/poll.ts";
import { Stack } from "../../../../clients/pulumi/stack.ts";

/*
 * A command for interruption.test.ts to interrupt. It runs one scenario and records events in FOLDER/log.
 */

const [folder, scenario] = process.argv.slice(2) as [string, keyof typeof SCENARIOS];
const log = (line: string): void => appendFileSync(join(folder, "log"), `${line}\n`);

const SCENARIOS = {
  up: (steps: DemoSteps, stack: Stack) => steps.run("up", () => stack.up()),
  both: (steps: DemoSteps, stack: Stack) => steps.run("both", () => Promise.allSettled([stack.up(), stack.preview()])),
  look: (steps: DemoSteps) => steps.runReadOnly("look", () => logStartAndWait(() => false)),
  work: (steps: DemoSteps) => steps.run("work", () => logStartAndWait(() => false)),
  late: (steps: DemoSteps, stack: Stack) =>
    steps.run("late", async () => {
      await Promise.allSettled([stack.up()]);
      await logStartAndWait(() => false);
    }),
  own: (steps: DemoSteps) => {
    setInterruptHandlers({ onFirstSignal: () => log("first"), onRepeatedSignal: () => log("later") });
    return steps.run("own", async () => {
      await logStartAndWait(() => existsSync(join(folder, "finish")));
      throw new Error("custom rollback message");
    });
  },
  ask: async () => {
    log("started");
    log(`answered ${await confirm()}`);
  },
};

async function logStartAndWait(isFinished: () => boolean): Promise<void> {
  log("started");
  await until("the step to finish", () => Promise.resolve(isFinished()), Boolean, { seconds: 600, intervalMs: 20 });
}

log(`command runs as ${process.pid}`);
process.on("exit", (code) => log(`exit ${code}`));

async function main(): Promise<number> {
  const steps = new DemoSteps();
  const stack = await Stack.openExisting({ name: "acme" });
  try {
    await SCENARIOS[scenario](steps, stack);
    await steps.run("the next step", () => {
      log("next step");
      return Promise.resolve();
    });
    return 0;
  } finally {
    const refused = [stack.up(), stack.preview(), stack.deployed()].map((each) =>
      each.catch((error: unknown) => error),
    );
    for (const error of await Promise.all(refused)) log(`refused: ${(error as Error).message}`);
    console.log("cleaning up");
    process.stderr.write("cleaning up\n");
    log("cleaned up");
  }
}

void runCommand(main, 7);
