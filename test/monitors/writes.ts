import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { until } from "../../clients/poll";

/** Writes that are under way at a time: one for each connection of writer.py. */
export const UNDER_WAY = 4;

/**
 * Has a store or the database written to before, during and after something happens.
 *
 * @param kind one that writer.py knows
 * @param on runs a shell's command where an application would be, with its variables
 * @param happens is given what waits until writes are acknowledged again
 * @returns how many acknowledged writes are lost
 */
export async function lostWrites(
  t: TestContext,
  kind: string,
  on: (script: string) => Promise<string>,
  happens: (writes: () => Promise<void>) => Promise<unknown>,
): Promise<number> {
  const stop = `/run/${randomUUID()}`;
  const script = readFileSync(join(__dirname, "writer.py")).toString("base64");
  await on(`setsid python3 -Bc "$(echo ${script} | base64 -d)" ${kind} ${stop} </dev/null >${stop}.said 2>&1 &`);
  const count = async (): Promise<number> => Number(await on(`cat ${stop}.count 2>/dev/null || :`));
  const writes = async (): Promise<void> => {
    const before = await count();
    await until("writes to be acknowledged", count, (now) => now > before + 100, { seconds: 90 });
  };
  try {
    await writes();
    await happens(writes);
    await writes();
  } finally {
    await on(`touch ${stop}`);
  }
  const said = await until(
    "the writer's count",
    () => on(`cat ${stop}.said`),
    (text) => text.trimEnd().endsWith("}"),
    { seconds: 40 },
  );
  // A driver may have complained before.
  const { acknowledged, lost, gap, searches } = JSON.parse(said.slice(said.lastIndexOf("{"))) as Record<
    "acknowledged" | "lost" | "gap",
    number
  > & { searches: number | null };
  const searching = searches === null ? "" : `, of searches alone ${searches} ms`;
  t.diagnostic(`${lost} of ${acknowledged} acknowledged writes lost, longest gap ${gap} ms${searching}`);
  return lost;
}
