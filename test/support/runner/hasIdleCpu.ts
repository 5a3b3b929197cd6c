import { cpus } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";

function sumTimes(): { idle: number; total: number } {
  const all = cpus().map(({ times }) => times);
  const sum = (values: number[]): number => values.reduce((a, b) => a + b, 0);
  return { idle: sum(all.map(({ idle }) => idle)), total: sum(all.flatMap((times) => Object.values(times))) };
}

/** Measures for as long as a test needs to boot its machines. */
export async function hasIdleCpu(): Promise<boolean> {
  const before = sumTimes();
  await sleep(15_000);
  const after = sumTimes();
  return (after.idle - before.idle) / (after.total - before.total) > 0.25;
}
