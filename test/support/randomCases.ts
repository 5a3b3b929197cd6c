import fc from "fast-check";

const factor = process.env["HA_CLUSTER_DRAWS"];

/**
 * Every run of `npm test` draws the same, so that what it says of a tree doesn't change with luck; `npm run test:long -- draws`
 * draws anew each time, and ten times as often.
 */
fc.configureGlobal(factor === undefined ? { seed: 2017 } : { numRuns: draws(100) });
export { fc };

/** How often a slow property is tried; `npm run test:long -- draws` tries each ten times as often. */
export function draws(count: number): number {
  return count * Number(factor ?? 1);
}

/** Every tenth, where each is slow; all of them when properties are tried ten times as often. */
export function tenth<T>(all: readonly T[]): T[] {
  return all.filter((_, index) => index % 10 < draws(1));
}
