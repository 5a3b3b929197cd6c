import type { ConfigFile } from "../../../base/file.ts";
import type { Problem } from "../../../config/problems.ts";
import { internalPlanError, groupBy } from "../../../plan/lint/report.ts";
import { type Plan, type PlannedServer, listServers } from "../../../plan/plan.ts";
import {
  listExpectedNftablesSettings,
  listExpectedHaproxySettings,
  listExpectedKeepalivedSettings,
} from "./expected.ts";
import { parseHaproxySettings, parseKeepalivedSettings, parseNftablesSettings } from "./parse.ts";

const CHECKED_FILES = [
  {
    daemon: "haproxy",
    path: "/etc/haproxy/haproxy.cfg",
    meant: listExpectedHaproxySettings,
    read: parseHaproxySettings,
  },
  {
    daemon: "keepalived",
    path: "/etc/keepalived/keepalived.conf",
    meant: listExpectedKeepalivedSettings,
    read: parseKeepalivedSettings,
  },
  { daemon: "nftables", path: "/etc/nftables.conf", meant: listExpectedNftablesSettings, read: parseNftablesSettings },
];

/**
 * Parses the rendered haproxy, keepalived and nftables files and compares them with the plan. The daemons' own syntax
 * checks accept a missing or extra bind, peer or rule. The same mistake on several servers is reported once.
 */
export function checkRenderedFiles(plan: Plan, filesOf: (node: PlannedServer) => ConfigFile[]): Problem[] {
  const found = listServers(plan).flatMap((node) => {
    if (node.role === "load-balancer" && node.ownConfig) return [];
    const files = filesOf(node);
    return CHECKED_FILES.flatMap(({ daemon, path, meant, read }) => {
      const [expected, actual] = [meant(node, plan), read(files.find((each) => each.path === path)?.text ?? "")];
      return [
        ...subtractMultiset(expected, actual).map((fact) => `${path} lacks a planned setting: ${fact}`),
        ...subtractMultiset(actual, expected).map((fact) => `${path} has an unplanned setting: ${fact}`),
      ].map((cause) => ({ id: node.id, daemon, cause }));
    });
  });
  return [...groupBy(found, ({ cause }) => cause)].map(([cause, on]) => {
    const [{ daemon }, ids] = [on[0]!, on.map(({ id }) => id).sort()];
    return internalPlanError(`(${daemon})`, `${ids.join(", ")}: ${cause}`, `core/push/render/${daemon}.ts`);
  });
}

/** Returns the strings in `facts` that are not in `removed`. A string that occurs twice must be removed twice. */
function subtractMultiset(facts: string[], removed: string[]): string[] {
  const counts = groupBy(removed, (fact) => fact);
  return facts.filter((fact) => counts.get(fact)?.pop() === undefined);
}
