import { setTimeout as sleep } from "node:timers/promises";

/**
 * Polls until the result is accepted. On timeout, throws an error that names `what` and shows the last result or error.
 */
export async function until<T>(
  what: string,
  poll: () => Promise<T>,
  isAccepted: (result: T) => boolean,
  { seconds = 30, intervalMs }: { seconds?: number; intervalMs?: number } = {},
): Promise<T> {
  const start = Date.now();
  const deadline = start + seconds * 1000;
  for (;;) {
    let last: unknown;
    try {
      const result = await poll();
      if (isAccepted(result)) return result;
      last = result;
    } catch (error) {
      last = error;
    }
    if (Date.now() >= deadline) {
      const lastResult = last instanceof Error ? last.message : JSON.stringify(last, mapAndSetJsonReplacer);
      throw new Error(`waited ${seconds} s for ${what}; last seen: ${lastResult}`);
    }
    // By default, a long wait polls less often, which leaves the CPU to whatever it waits for.
    const pause = intervalMs ?? Math.min(1000, 200 + (Date.now() - start) / 30);
    await sleep(pause);
  }
}

/** Polls until the result is accepted or the time is up, and returns the last result. An error ends the wait. */
export async function pollFor<T>(
  poll: () => Promise<T>,
  isAccepted: (result: T) => boolean,
  seconds: number,
  intervalMs = 1000,
): Promise<T> {
  for (const deadline = Date.now() + seconds * 1000; ;) {
    const result = await poll();
    if (isAccepted(result) || Date.now() >= deadline) return result;
    await sleep(intervalMs);
  }
}

/** A JSON replacer that lists the entries of a Map or Set, which would otherwise print as `{}`. */
function mapAndSetJsonReplacer(_: string, value: unknown): unknown {
  return value instanceof Map || value instanceof Set ? [...value] : value;
}
