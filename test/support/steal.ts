import { readFileSync } from "node:fs";

/** Of /proc/stat's first line, in ticks: all processors' time, and what of it a hypervisor gave to others (proc_stat(5)). */
function ticks(stat: string): { all: number; steal: number } {
  const [, ...columns] = stat.split("\n")[0]!.split(/ +/).map(Number);
  return { all: columns.slice(0, 8).reduce((sum, each) => sum + each), steal: columns[7]! };
}

/** @param readings of /proc/stat, in order @returns the largest share, 0 to 1, that was stolen between one and the next */
export function mostStolen(readings: readonly string[]): number {
  const shares = readings.slice(1).map((reading, index) => {
    const [before, after] = [ticks(readings[index]!), ticks(reading)];
    return (after.steal - before.steal) / Math.max(1, after.all - before.all);
  });
  return Math.max(0, ...shares);
}

/** Does something, and says how much of this machine's processors others had in its worst two seconds. */
export async function withSteal<T>(work: () => Promise<T>): Promise<{ result: T; stolen: number }> {
  const read = (): string => readFileSync("/proc/stat", "utf8");
  const readings = [read()];
  const timer = setInterval(() => readings.push(read()), 2000);
  try {
    return { result: await work(), stolen: mostStolen(readings) };
  } finally {
    clearInterval(timer);
  }
}
