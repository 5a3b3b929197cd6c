import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { until } from "../../../clients/process/poll.ts";

/** The most writes that can be in flight at once: one for each connection of writer.py. */
export const MAX_WRITES_IN_FLIGHT = 4;

const MAX_WRITES_PER_SECOND = Number(process.env.HA_CLUSTER_WRITE_RATE ?? 50);

/**
 * Writes continuously to a store or database before, during and after a disruption.
 *
 * @param kind an engine name that writer.py supports
 * @param on runs a shell script on a client host, with the application's environment variables
 * @param disrupt causes the disruption; its argument waits until writes are acknowledged again
 * @returns the number of acknowledged writes that were lost
 */
export async function countLostWrites(
  t: TestContext,
  kind: string,
  on: (script: string) => Promise<string>,
  disrupt: (waitForWrites: () => Promise<void>) => Promise<unknown>,
): Promise<number> {
  const stop = `/run/${randomUUID()}`;
  const script = readFileSync(join(import.meta.dirname, "writer.py")).toString("base64");
  const args = `${kind} ${stop} ${MAX_WRITES_IN_FLIGHT / MAX_WRITES_PER_SECOND}`;
  await on(`setsid python3 -Bc "$(echo ${script} | base64 -d)" ${args} </dev/null >${stop}.said 2>&1 &`);
  const count = async (): Promise<number> => Number(await on(`cat ${stop}.count 2>/dev/null || :`));
  const waitForWrites = async (): Promise<void> => {
    const before = await count();
    await until("writes to be acknowledged", count, (now) => now > before + 100, { seconds: 90 });
  };
  try {
    await waitForWrites();
    await disrupt(waitForWrites);
    await waitForWrites();
  } finally {
    await on(`touch ${stop}`);
  }
  const output = await until(
    "writer.py to print its result",
    () => on(`cat ${stop}.said`),
    (text) => text.trimEnd().endsWith("}"),
    { seconds: 40 },
  );
  // The database driver may have printed warnings before the JSON.
  const { acknowledged, lost, gap, searches } = JSON.parse(output.slice(output.lastIndexOf("{"))) as Record<
    "acknowledged" | "lost" | "gap",
    number
  > & { searches: number | null };
  const searching = searches === null ? "" : `, longest gap between searches ${searches} ms`;
  t.diagnostic(`${lost} of ${acknowledged} acknowledged writes lost, longest gap ${gap} ms${searching}`);
  return lost;
}
