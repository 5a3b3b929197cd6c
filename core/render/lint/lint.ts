import type { ConfigFile } from "../../base/file";
import type { Problem } from "../../config/problems";
import { contradiction, groupBy } from "../../plan/lint/report";
import { type Plan, type PlannedServer, serversOf } from "../../plan/plan";
import { meantFlows, meantHaproxy, meantVrrp } from "./expected";
import { readHaproxy, readKeepalived, readNftables } from "./parse";

const FILES = [
  { daemon: "haproxy", path: "/etc/haproxy/haproxy.cfg", meant: meantHaproxy, read: readHaproxy },
  { daemon: "keepalived", path: "/etc/keepalived/keepalived.conf", meant: meantVrrp, read: readKeepalived },
  { daemon: "nftables", path: "/etc/nftables.conf", meant: meantFlows, read: readNftables },
];

/**
 * Reads the files back that decide where packets go, and holds them against the plan: a bind, a peer or a rule too many or too few is valid to
 * the daemon's own check. What is wrong on several servers in the same way is one problem.
 */
export function checkRendered(plan: Plan, filesOf: (node: PlannedServer) => ConfigFile[]): Problem[] {
  const found = serversOf(plan).flatMap((node) => {
    const files = filesOf(node);
    return FILES.flatMap(({ daemon, path, meant, read }) => {
      const [wanted, said] = [meant(node, plan), read(files.find((each) => each.path === path)?.text ?? "")];
      return [
        ...without(wanted, said).map((fact) => `${path} does not say that ${fact}`),
        ...without(said, wanted).map((fact) => `${path} says that ${fact}, which was not planned`),
      ].map((cause) => ({ id: node.id, daemon, cause }));
    });
  });
  return [...groupBy(found, ({ cause }) => cause)].map(([cause, on]) => {
    const [{ daemon }, ids] = [on[0]!, on.map(({ id }) => id).sort()];
    return contradiction(`(${daemon})`, `${ids.join(", ")}: ${cause}`, `core/render/${daemon}.ts`);
  });
}

/** What stands twice has to be taken twice. */
function without(facts: string[], taken: string[]): string[] {
  const left = groupBy(taken, (fact) => fact);
  return facts.filter((fact) => left.get(fact)?.pop() === undefined);
}
