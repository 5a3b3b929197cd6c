import { samplePaths, type Samples } from "../../core/tiers/app/samples";

export function samplesOf(text: string): Samples {
  return Object.fromEntries(samplePaths().map((path) => [path, text]));
}

/** The application's own text is the application's business. */
export const SAMPLES = samplesOf("# the sample application\n");
