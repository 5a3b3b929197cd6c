import { sortUnique } from "../base/collections.ts";
import { type Plan, listServers, serverSoftwareOf } from "../plan/plan.ts";
import { type ScriptsWithRoles, selectScriptsForRole, computeScriptsVersion } from "../push/render/scripts.ts";
import type { Deployed } from "../state/deployed.ts";

/** Returns preview lines for servers that get new scripts: one per role and runtime, database engine or store. */
export function describeScriptUpgrade(
  all: ScriptsWithRoles,
  plan: Plan,
  { steps: { scripts } }: Pick<Deployed, "steps">,
): string[] {
  const servers = listServers(plan).filter(({ id }) => id in scripts);
  const kinds = [...Map.groupBy(servers, (each) => [each.role, serverSoftwareOf(plan, each)].join()).values()];
  return kinds.flatMap((members) => {
    const [{ role }, tier] = [members[0]!, serverSoftwareOf(plan, members[0]!)];
    const version = computeScriptsVersion(selectScriptsForRole(all, role, tier));
    const label = kinds.filter(([first]) => first!.role === role).length > 1 ? `${role} (${tier!})` : role;
    const outdated = members.map(({ id }) => scripts[id]!.scriptVersion).filter((each) => each !== version);
    if (outdated.length === 0) return [];
    const before = sortUnique(outdated.map((each) => each ?? "an earlier release")).join(", ");
    return `${label} scripts: ${outdated.length} of ${members.length} servers are updated to version ${version} (from ${before}), one at a time; each tests the new scripts before using them, and nothing restarts`;
  });
}
