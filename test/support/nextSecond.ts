import { until } from "../../clients/poll";

/** The next whole second, when it has begun: all that was done is before it, and all that follows is not. */
export async function moment(): Promise<number> {
  const second = Math.floor(Date.now() / 1000) + 1;
  await until(
    "that second",
    () => Promise.resolve(Date.now()),
    (now) => now > second * 1000,
    { every: 50 },
  );
  return second;
}
