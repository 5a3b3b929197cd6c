import type { RebootPolicy } from "../patch/facts.ts";
import type { PatchPlanJson } from "../patch/formatPlan.ts";
import type { StackOutcome } from "./collectRows.ts";
import { quoteFailure } from "./fleetMember.ts";
import type { FleetChange } from "./rollOutInWaves.ts";

export type MemberPatchPlan = StackOutcome & Pick<PatchPlanJson, "servers">;

/** `patch` has its own deadline for each step. */
const PATCH_TIMEOUT_MS = 24 * 3_600_000;

export function createPatchChange(reboot: RebootPolicy): FleetChange<MemberPatchPlan> {
  const args = ["patch", "--reboot", reboot];
  return {
    preview: async (member) => {
      if (member.usesExistingHosts)
        return { result: "skipped", ok: true, details: ["Update existing hosts with your own tools."], servers: [] };
      // The verification will need the cloud.
      member.checkCloudLogin();
      const { servers, summary } = await member.readCliJson<PatchPlanJson>([...args, "--dry-run"]);
      const isPending = servers.length > 0;
      return { result: isPending ? "pending" : "unchanged", ok: true, details: isPending ? [summary] : [], servers };
    },
    apply: async (member) => {
      const result = await member.runCli([...args, "--yes"], { timeout: PATCH_TIMEOUT_MS });
      if (result.code !== 0) throw new Error(quoteFailure(result));
    },
  };
}
