import { RUNTIMES } from "../../core/tiers/app/runtimes.ts";
import { listSampleAppPaths, type SampleAppFiles } from "../../core/tiers/app/samples.ts";

export function samplesOf(text: string): SampleAppFiles {
  return Object.fromEntries(listSampleAppPaths().map((path) => [path, text]));
}

/** Placeholder content for the sample applications, so that tests do not depend on their source code. */
export const SAMPLES = samplesOf("# the sample application\n");

/** The runtimes whose release is a folder, and which have a sample application. */
export const FOLDER_RUNTIMES = Object.keys(RUNTIMES).filter((name) => !RUNTIMES[name]!.runsImages);
