import { type Plan, serversOf, tierOf } from "../plan/plan";
import { groupBy } from "../plan/lint/report";
import { type AllScripts, scriptsOf, versionOf } from "../render/scripts";
import type { Deployed } from "./deployed";

/** In an operator's words, what new scripts do to the machines that have others; a line for each role and tier that is concerned. */
export function describeScriptUpgrade(all: AllScripts, plan: Plan, { versions }: Pick<Deployed, "versions">): string[] {
  const servers = serversOf(plan).filter(({ id }) => id in versions);
  const kinds = [...groupBy(servers, (each) => [each.role, tierOf(plan, each)].join()).values()];
  return kinds.flatMap((standing) => {
    const [{ role }, tier] = [standing[0]!, tierOf(plan, standing[0]!)];
    const version = versionOf(scriptsOf(all, role, tier));
    const whose = kinds.filter(([first]) => first!.role === role).length > 1 ? `${role} (${tier!})` : role;
    const others = standing.map(({ id }) => versions[id]).filter((each) => each !== version);
    if (others.length === 0) return [];
    const before = [...new Set(others.map((each) => each ?? "those of an earlier release"))].sort().join(", ");
    return `${whose} scripts: ${others.length} of ${standing.length} servers get version ${version} in the place of ${before}, one after the other; each tries them before it runs them, and nothing restarts`;
  });
}
