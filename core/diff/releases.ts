import type { Plan, PlannedAppServer } from "../plan/plan";
import type { Deployed } from "./deployed";
import { MIGRATE_FILE } from "../tiers/app/release";
import { fileIn } from "./files";
import type { Matched, Pair } from "./matched";

/**
 * A plan in which the one server of a group that runs `migrate` is still the one that did, as long as it is there, else one that stands: a new
 * server comes last in a rollout, when the others run the release.
 */
export function withMigrationServers(plan: Plan, { servers, bundles }: Pick<Deployed, "servers" | "bundles">): Plan {
  const chosen = new Map<string, string>();
  // What a server was pushed is known for longer than the server is there.
  const there = new Set(servers.flatMap(({ id, pushed }) => (pushed ? [id] : [])));
  const stands = ({ id, host }: PlannedAppServer): boolean =>
    host === undefined ? there.has(id) : bundles[id] !== undefined;
  const suits: ((node: PlannedAppServer) => boolean)[] = [
    (node) => stands(node) && fileIn(bundles[node.id] ?? "", MIGRATE_FILE) !== "",
    stands,
    () => true,
  ];
  for (const fits of suits)
    for (const node of plan.appServers) if (!chosen.has(node.group) && fits(node)) chosen.set(node.group, node.id);
  return {
    ...plan,
    appServers: plan.appServers.map((node) => ({
      ...node,
      migrates: node.migrate !== undefined && chosen.get(node.group) === node.id,
    })),
  };
}

/**
 * The order in which applications are changed: on hosts of somebody else's first, as a group may change over to them as a whole; those that stand
 * before new ones, and of them first who does what a release needs once.
 */
export function inTheirTurn(
  nodes: readonly PlannedAppServer[],
  { kept, served, unwell }: Pick<Matched, "kept"> & Record<"served" | "unwell", readonly string[]>,
): PlannedAppServer[] {
  const [there, onHosts] = [new Set(kept.map(({ planned }) => planned.id)), new Set(served)];
  const rank = ({ id, host, migrates }: PlannedAppServer): number =>
    host === undefined ? 3 + place(there.has(id), migrates) : place(onHosts.has(id), migrates);
  const serves = ({ id }: PlannedAppServer): number => Number(!unwell.includes(id));
  return nodes.toSorted((a, b) => rank(a) - rank(b) || serves(a) - serves(b));
}

function place(stands: boolean, migrates: boolean): number {
  if (!stands) return 2;
  return migrates ? 0 : 1;
}

/**
 * Ids of the application servers that were brought their release already.
 *
 * @param anew of those that are kept: made anew, so that they have nothing
 */
export function suppliedOf(
  kept: readonly Pair[],
  anew: readonly Pair[],
  { appServers }: Pick<Plan, "appServers">,
  { brought, broughtTo }: Pick<Deployed, "brought" | "broughtTo">,
): string[] {
  const hosts = appServers.filter(
    ({ id, host, release }) =>
      host && release !== undefined && brought[id] === release && broughtTo[id] === host.login.hostKey,
  );
  const made = kept.flatMap(({ planned: node }) => {
    if (node.role !== "app-server" || anew.some(({ planned }) => planned.id === node.id)) return [];
    return node.release !== undefined && brought[node.id] === node.release ? [node.id] : [];
  });
  return [...hosts.map(({ id }) => id), ...made];
}
