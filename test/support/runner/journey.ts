import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname } from "node:path";
import { type TestContext, after, afterEach, before, describe, test } from "node:test";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { PartInputs } from "./inputs.ts";

/** A cluster that several test files use in turn. The files share a folder, and their names begin with a digit. */
export interface Journey {
  /** Starts what the cluster needs outside the cloud, and returns a function that stops it. */
  startServices?: () => Promise<() => void>;
  /** Builds the cluster in an empty lab. */
  build: () => Promise<unknown>;
  /** Throws unless the cluster is healthy, or soon becomes so. */
  checkHealth: () => Promise<void>;
}

interface Progress {
  /** The path of the step that has left the lab's cluster. */
  step: string;
  sourceDigest: string;
}

/**
 * Returns a function that registers a test file as a step of a journey. The step continues on the cluster that an
 * earlier step has left, if that one passed with the same source code and the cluster is still healthy. Otherwise it
 * builds a new one, so a step must work on either.
 */
export function createStepDescriber({
  progressFile,
  emptyLab,
}: {
  progressFile: string;
  emptyLab: () => Promise<void>;
}) {
  /** @param step the path of the calling file */
  return (step: string, title: string, journey: Journey, registerTests: () => void): void => {
    describe(title, () => {
      const sourceDigest = new PartInputs(ROOT).computeDigest({ testFiles: [] });
      let stopServices: (() => void) | undefined;
      let hasFailed = false;

      before(async () => {
        const earlier = takeProgress(progressFile);
        const canContinue =
          earlier?.sourceDigest === sourceDigest && dirname(earlier.step) === dirname(step) && earlier.step < step;
        if (!canContinue) await emptyLab();
        stopServices = await journey.startServices?.();
        if (canContinue) {
          try {
            await journey.checkHealth();
            return;
          } catch (error) {
            console.log(`Replacing the cluster of ${basename(earlier.step)}, which is unhealthy: ${String(error)}`);
            await emptyLab();
          }
        }
        await journey.build();
      });
      afterEach((t) => {
        hasFailed ||= !(t as TestContext).passed;
      });
      after(() => stopServices?.());

      registerTests();

      test("the cluster is healthy afterwards", async () => {
        await journey.checkHealth();
        if (!hasFailed) writeFileSync(progressFile, JSON.stringify({ step, sourceDigest } satisfies Progress));
      });
    });
  };
}

/** Removes the record, so that a step which fails or is killed leaves none. */
function takeProgress(progressFile: string): Progress | undefined {
  if (!existsSync(progressFile)) return undefined;
  const progress = JSON.parse(readFileSync(progressFile, "utf8")) as Progress;
  rmSync(progressFile);
  return progress;
}
