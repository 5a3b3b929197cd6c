import { pollFor } from "../../clients/process/poll.ts";
import { errorMessage } from "../../core/base/format.ts";
import { describeSkippedDatabases, describeRepairRefusal } from "./repair.ts";
import { getVerifyExitCode } from "./report.ts";
import type { VerifyResult } from "./verify.ts";

/** The result of a verification and its duration. */
export interface TimedVerification {
  verifyResult: VerifyResult;
  seconds: number;
}

/** The operations that the repair loop calls. */
export interface RepairActions {
  verify: () => Promise<TimedVerification>;
  repair: (verdict: VerifyResult) => Promise<void>;
  /** Prints why a repair was refused or failed. */
  log: (text: string) => void;
}

/**
 * The maximum number of verify-and-repair passes. One repair can reveal more drift: for example, a server can only be
 * inspected after its missing SSH security group rule is restored.
 */
const MAX_REPAIR_ROUNDS = 3;

/** Time for a repaired cluster to settle: health checks must pass and databases must catch up. */
const REPAIR_SETTLE_SECONDS = 30;

export function hasRepairableFindings({ verifyResult: verdict }: TimedVerification): boolean {
  return verdict.findings.some((finding) => finding.repair !== undefined);
}

/**
 * Repairs until no repairable finding is left, a round fails, or the round limit is reached. Returns the last
 * verification.
 */
export async function repairUntilVerified(
  initial: TimedVerification,
  { verify, repair, log }: RepairActions,
  settleSeconds = REPAIR_SETTLE_SECONDS,
): Promise<{ last: TimedVerification; failed: boolean }> {
  let last = initial;
  const skipped = describeSkippedDatabases(initial.verifyResult);
  if (skipped !== undefined) log(skipped);
  for (let round = 0; round < MAX_REPAIR_ROUNDS && hasRepairableFindings(last); round++) {
    const refused = describeRepairRefusal(last.verifyResult.findings);
    if (refused !== undefined) {
      log(refused);
      return { last, failed: true };
    }
    try {
      await repair(last.verifyResult);
    } catch (error) {
      log(errorMessage(error));
      // Verify again, because a deployment step can fail after it has fixed the drift.
      return { last: await verify(), failed: true };
    }
    last = await pollFor(
      verify,
      ({ verifyResult }) => getVerifyExitCode(verifyResult.findings) !== 1,
      settleSeconds,
      0,
    );
  }
  return { last, failed: describeSkippedDatabases(last.verifyResult) !== undefined };
}
