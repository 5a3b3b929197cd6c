import { type Plan, serversOf } from "../plan/plan";
import { ROLES } from "../plan/servers";
import { type AllScripts, scriptsOf, versionOf } from "../render/scripts";
import type { Deployed } from "./deployed";

/** In an operator's words, what new scripts do to the machines that have others; a line for each role that is concerned. */
export function upgrade(all: AllScripts, plan: Plan, { versions }: Pick<Deployed, "versions">): string[] {
  return ROLES.flatMap((role) => {
    const version = versionOf(scriptsOf(all, role));
    const standing = serversOf(plan).filter((each) => each.role === role && each.id in versions);
    const others = standing.map(({ id }) => versions[id]).filter((each) => each !== version);
    if (others.length === 0) return [];
    const before = [...new Set(others.map((each) => each ?? "those of an earlier release"))].sort().join(", ");
    return `${role} scripts: ${others.length} of ${standing.length} servers get version ${version} in the place of ${before}, one after the other; each tries them before it runs them, and nothing restarts`;
  });
}
