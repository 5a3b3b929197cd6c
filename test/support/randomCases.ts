import * as fc from "fast-check";

const runCountFactor = process.env["HA_CLUSTER_CASE_FACTOR"];

/**
 * `npm test` uses a fixed seed, so that its results are reproducible.
 * `npm run test:release` uses a random seed and ten times as many cases.
 */
fc.configureGlobal(runCountFactor === undefined ? { seed: 2017 } : { numRuns: scaledRunCount(100) });
export { fc };

/** The number of random cases for a slow property test. `npm run test:release` multiplies it by ten. */
export function scaledRunCount(count: number): number {
  return count * Number(runCountFactor ?? 1);
}

/** Selects every tenth of a list of slow cases, or all of them under `npm run test:release`. */
export function sampleSlowCases<T>(all: readonly T[]): T[] {
  return all.filter((_, index) => index % 10 < scaledRunCount(1));
}
