import { leftAlone, refusal } from "./repair";
import { exitCode } from "./report";
import type { Verdict } from "./verify";

/** The result of a verification and its duration. */
export interface Timed {
  verdict: Verdict;
  seconds: number;
}

/** The operations that the repair loop calls. */
export interface Hands {
  look: () => Promise<Timed>;
  repair: (verdict: Verdict) => Promise<void>;
  /** Prints refusals and errors. */
  say: (text: string) => void;
}

/**
 * Several rounds may be needed. For example, drift on a server only shows after the missing rule that blocked SSH is
 * restored.
 */
const ROUNDS = 3;

/** Time for a repaired cluster to settle: health checks must pass and databases must catch up. */
const SETTLE_SECONDS = 30;

export function repairable({ verdict }: Timed): boolean {
  return verdict.findings.some((finding) => finding.repair !== undefined);
}

/**
 * Repairs until no repairable finding is left, a round fails, or the round limit is reached. Returns the last
 * verification.
 */
export async function mended(
  initial: Timed,
  { look, repair, say }: Hands,
  settleSeconds = SETTLE_SECONDS,
): Promise<{ last: Timed; failed: boolean }> {
  let last = initial;
  const skipped = leftAlone(initial.verdict);
  if (skipped !== undefined) say(skipped);
  for (let round = 0; round < ROUNDS && repairable(last); round++) {
    const refused = refusal(last.verdict.findings);
    if (refused !== undefined) {
      say(refused);
      return { last, failed: true };
    }
    try {
      await repair(last.verdict);
    } catch (error) {
      say(error instanceof Error ? error.message : String(error));
      // Verify again, because a deployment step can fail after it has fixed the drift.
      return { last: await look(), failed: true };
    }
    last = await settled(look, settleSeconds);
  }
  return { last, failed: leftAlone(last.verdict) !== undefined };
}

async function settled(look: Hands["look"], seconds: number): Promise<Timed> {
  const deadline = Date.now() + seconds * 1000;
  for (;;) {
    const result = await look();
    if (exitCode(result.verdict.findings) !== 1 || Date.now() >= deadline) return result;
  }
}
