import * as pulumi from "@pulumi/pulumi";
import * as runtimeState from "@pulumi/pulumi/runtime/state.js";
import { finishFailedRun } from "./ending/runEnding.ts";

/** The exit code with which a program tells Pulumi that its failure has already been reported. */
const ALREADY_REPORTED = 32;

/** Descriptions of the work that has begun and has not succeeded. */
const unfinished = new Set<string>();
let isWatching = false;

/** Fails the run unless `work` succeeds, even if nobody awaits it or its error is caught. */
export async function requireSuccess<T>(description: string, work: Promise<T>): Promise<T> {
  unfinished.add(description);
  const result = await work;
  unfinished.delete(description);
  return result;
}

/**
 * Makes a Pulumi program fail if it ends early. Once Node.js has nothing left to wait for, the SDK reports that the
 * program is complete, and the engine deletes every resource that it has not seen. Does nothing outside a Pulumi run.
 */
export function failUnfinishedRun(): void {
  const stack = pulumi.runtime.getStackResource();
  if (isWatching || !stack || !process.env["PULUMI_NODEJS_MONITOR"]) return;
  isWatching = true;
  // Unlike `apply`, `isSecret` also resolves for outputs that are unknown in a preview.
  requireSuccess("its main function has not returned", pulumi.isSecret(stack.outputs)).catch(() => undefined);

  // This runs before the SDK's report, which waits for the event loop to empty a second time.
  let isEnding = false;
  process.on("beforeExit", () => {
    if (isEnding) process.exit();
    isEnding = describeUnfinishedWork() !== undefined;
    if (isEnding) void finishFailedRun().finally(() => process.exit());
  });
  process.on("exit", () => {
    const cause = describeUnfinishedWork();
    if (cause === undefined || process.exitCode) return;
    process.exitCode = ALREADY_REPORTED;
    if (!readSdkState().terminated)
      console.error(
        `error: The program ended although ${cause}. Nothing was deleted. Look for a promise that never resolves, an error that is caught, or a call of process.exit().`,
      );
  });
  // If an output pipe is closed, Pulumi's handler of uncaught errors would write to the same pipe, forever.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => process.exit(1));
}

function describeUnfinishedWork(): string | undefined {
  const { leakCandidates, terminated } = readSdkState();
  if (terminated) return "the engine has stopped";
  return [...unfinished].at(-1) ?? (leakCandidates.size > 0 ? "a resource is still waiting for its inputs" : undefined);
}

/** All copies of the SDK in a process share this state. It has no public accessor. */
function readSdkState(): { leakCandidates: Set<unknown>; terminated?: boolean } {
  return (runtimeState as unknown as { getStore: typeof readSdkState }).getStore();
}
