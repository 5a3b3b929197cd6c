import { readFileSync } from "node:fs";

/** The content of /proc/stat, and when it was read (milliseconds since the epoch). */
export interface CpuReading {
  at: number;
  stat: string;
}

/** Parses the total CPU time and the time stolen by the hypervisor, in ticks; see proc_stat(5). */
function parseCpuTicks({ stat }: CpuReading): { all: number; steal: number } {
  const [, ...columns] = stat.split("\n")[0]!.split(/ +/).map(Number);
  return { all: columns.slice(0, 8).reduce((sum, each) => sum + each), steal: columns[7]! };
}

/** The fraction of CPU time stolen between the readings that enclose `from` and `to`, or 0 if either is missing. */
export function stolenCpuFraction(readings: readonly CpuReading[], from: number, to: number): number {
  const [first, last] = [readings.findLast(({ at }) => at <= from), readings.find(({ at }) => at >= to)];
  if (!first || !last) return 0;
  const [before, after] = [parseCpuTicks(first), parseCpuTicks(last)];
  return (after.steal - before.steal) / Math.max(1, after.all - before.all);
}

/** Runs `work` while sampling /proc/stat twice a second. */
export async function withCpuReadings<T>(work: () => Promise<T>): Promise<{ result: T; readings: CpuReading[] }> {
  const read = (): CpuReading => ({ at: Date.now(), stat: readFileSync("/proc/stat", "utf8") });
  const readings = [read()];
  const timer = setInterval(() => readings.push(read()), 500);
  try {
    return { result: await work(), readings };
  } finally {
    clearInterval(timer);
  }
}
