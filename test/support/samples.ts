import { samplePaths, type Samples } from "../../core/tiers/app/samples";

export function samplesOf(text: string): Samples {
  return Object.fromEntries(samplePaths().map((path) => [path, text]));
}

/** Placeholder content for the sample applications, so that tests do not depend on their source code. */
export const SAMPLES = samplesOf("# the sample application\n");
