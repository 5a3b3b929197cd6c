import { join } from "node:path";
import { type ExecResult } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { getLabStackStateFolder } from "../../../dev/harness/lab/paths.ts";
import { StackFile } from "../../../dev/harness/stackFile.ts";
import { createStepDescriber } from "../../support/runner/journey.ts";
import { JOURNEY_PROGRESS_FILE, removeLeftovers } from "./leftovers.ts";
import { STACK_NAME, openTestStack } from "./support.ts";

export const describeStep = createStepDescriber({ progressFile: JOURNEY_PROGRESS_FILE, emptyLab: removeLeftovers });

/** The folder of a journey's stack file, which is removed together with the test stack's state. */
export const JOURNEY_FOLDER = getLabStackStateFolder(STACK_NAME);

/** Reads the test stack's file, as the journey has edited it so far. */
export function readJourneyFile(): StackFile {
  return StackFile.read(join(JOURNEY_FOLDER, `Pulumi.${STACK_NAME}.yaml`));
}

/** Opens the test stack of a journey. An edit of its file lasts for the following steps. */
export function openJourneyStack(edit = (file: StackFile): StackFile => file): Promise<Stack> {
  return openTestStack(edit(readJourneyFile()), JOURNEY_FOLDER);
}

/** Waits until `verify` finds no drift. It may warn, for example about the gap in the log that a restore leaves. */
export async function waitUntilVerified(verify: () => Promise<ExecResult>): Promise<void> {
  await until("`verify` to pass", verify, ({ code }) => code === 0, { seconds: 420, intervalMs: 3000 });
}
