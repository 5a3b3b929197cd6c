import { readFileSync } from "node:fs";

/** /proc/stat at a time, in milliseconds since the epoch. */
export interface Reading {
  at: number;
  stat: string;
}

/** Of its first line, in ticks: all processors' time, and what of it a hypervisor gave to others (proc_stat(5)). */
function ticks({ stat }: Reading): { all: number; steal: number } {
  const [, ...columns] = stat.split("\n")[0]!.split(/ +/).map(Number);
  return { all: columns.slice(0, 8).reduce((sum, each) => sum + each), steal: columns[7]! };
}

/** The share, 0 to 1, that was stolen between the last reading before `from` and the first after `to`; 0 where there are none. */
export function stolen(readings: readonly Reading[], from: number, to: number): number {
  const [first, last] = [readings.findLast(({ at }) => at <= from), readings.find(({ at }) => at >= to)];
  if (!first || !last) return 0;
  const [before, after] = [ticks(first), ticks(last)];
  return (after.steal - before.steal) / Math.max(1, after.all - before.all);
}

/** Does something, and reads twice a second meanwhile. */
export async function withReadings<T>(work: () => Promise<T>): Promise<{ result: T; readings: Reading[] }> {
  const read = (): Reading => ({ at: Date.now(), stat: readFileSync("/proc/stat", "utf8") });
  const readings = [read()];
  const timer = setInterval(() => readings.push(read()), 500);
  try {
    return { result: await work(), readings };
  } finally {
    clearInterval(timer);
  }
}
