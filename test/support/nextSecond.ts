import { until } from "../../clients/process/poll.ts";

/** Waits for the next whole second and returns it, as a timestamp that separates earlier events from later ones. */
export async function waitForNextSecond(): Promise<number> {
  const second = Math.floor(Date.now() / 1000) + 1;
  await until(
    "the next second to begin",
    () => Promise.resolve(Date.now()),
    (now) => now > second * 1000,
    { intervalMs: 50 },
  );
  return second;
}
