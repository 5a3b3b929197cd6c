import { isDeepStrictEqual } from "node:util";
import { type Plan, serverSoftwareOf } from "../plan/plan.ts";
import { computeScriptsVersion, type ScriptsWithRoles, selectScriptsForRole } from "../push/render/scripts.ts";
import type { Change } from "./change.ts";
import { type Deployed, PUSH_STEPS } from "../state/deployed.ts";
import type { RolloutRecord } from "../state/rolloutRecord.ts";

/**
 * In a run that changes only applications, lists the servers of the other roles that receive nothing. If the run fails,
 * their files still match the state, so the next run need not push to them.
 */
export function listUntouchedServers(
  plan: Plan,
  change: Change,
  deployed: Deployed,
  record: RolloutRecord,
  scripts: ScriptsWithRoles,
): string[] {
  const last = deployed.rollout;
  const changesOnlyApps =
    record.steps.every(({ id }) => plan.appServers.some((node) => node.id === id)) &&
    isDeepStrictEqual({ ...record.secrets, environments: {} }, { ...last.secrets, environments: {} }) &&
    isDeepStrictEqual(record.versions, last.versions) &&
    isDeepStrictEqual(new Set(record.certificates?.brought), new Set(last.certificates));
  if (!changesOnlyApps) return [];
  return change.kept.flatMap(({ planned }) => {
    const { id, role } = planned;
    const isUntouched =
      role !== "app-server" &&
      change.protectedServers.includes(id) &&
      change.logins[id]?.isDue !== true &&
      PUSH_STEPS.every((step) => change.pushTriggers[step][id] === deployed.steps[step][id]?.trigger) &&
      deployed.steps.scripts[id]?.scriptVersion ===
        computeScriptsVersion(selectScriptsForRole(scripts, role, serverSoftwareOf(plan, planned)));
    return isUntouched ? [id] : [];
  });
}
