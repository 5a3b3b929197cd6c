import { setTimeout as pause } from "node:timers/promises";
import { type Change, repairedOf } from "../../core/diff/change";
import { flavorOf, pathOf } from "../../core/diff/checks/machines";
import { zoneOf } from "../../core/diff/checks/zones";
import type { Problem } from "../../core/config/problems";
import { Nova, type Server } from "../../clients/openstack/nova";
import { type CloudSession, isShutOut } from "../../clients/openstack/session";
import type { PlannedServer } from "../../core/plan/plan";

/** Of a server that Nova gives up on the provider says "unexpected state 'ERROR' … %!s(<nil>)". Why, Nova has to be asked. */
function problemOf(node: PlannedServer, { fault }: Server): Problem {
  const why = fault!.message.trim();
  const cause = `Nova can't make ${node.hostname} (${node.flavor!}) in ${node.availabilityZone}: ${why}`;
  const then = "the next `pulumi up` says how to go on";
  return why.includes("No valid host")
    ? {
        path: flavorOf(node),
        cause,
        mend: `the zone has no room for it: write a smaller flavor or another ${zoneOf(node)}, or ask the provider; ${then}`,
      }
    : { path: pathOf(node), cause, mend: `show that to the provider; ${then}` };
}

function problemsOf(nodes: readonly PlannedServer[], failed: readonly Server[]): Problem[] {
  return nodes.flatMap((node) =>
    failed.filter(({ name }) => name === node.hostname).map((server) => problemOf(node, server)),
  );
}

/**
 * Tells of each server of this run that Nova gives up on, once. A run ends with the provider's error, after which no program is heard: so this
 * looks more often than the provider, which waits ten seconds and then three or more. It keeps no program from its end, and fails none.
 */
export async function watchServerFailures(
  change: Change,
  open: () => Promise<CloudSession>,
  tell: (problems: Problem[]) => void,
): Promise<void> {
  const anew = [...change.replaced, ...change.remade, ...change.unfinished, ...repairedOf(change)];
  const nodes = [...new Set([...change.created, ...anew.map(({ planned }) => planned)])];
  if (nodes.length === 0) return;
  const session = await open().catch(() => undefined);
  if (!session) return;
  const known = new Set(anew.map(({ standing }) => standing.machine));
  for (;;) {
    await pause(2000, undefined, { ref: false });
    const all = await new Nova(session).failed().catch((error: unknown) => (isShutOut(error) ? undefined : []));
    // Keystone may lock a user whose logins fail again and again.
    if (!all) return;
    // Its status comes before its fault.
    const news = all.filter(({ id, fault }) => fault !== undefined && !known.has(id));
    for (const { id } of news) known.add(id);
    tell(problemsOf(nodes, news));
  }
}

/** The change, with Nova's words in the place of the provider's for servers that a run before could not make. */
export async function withNovaFaults(change: Change, open: () => Promise<CloudSession>): Promise<Change> {
  if (change.unfinished.every(({ standing }) => standing.failed === undefined)) return change;
  const all = await open()
    .then((session) => new Nova(session).failed())
    .catch(() => []);
  const unfinished = change.unfinished.map((pair): typeof pair => {
    const failed = all.find(({ id }) => id === pair.standing.machine)?.fault?.message.trim();
    return failed && pair.standing.failed ? { ...pair, standing: { ...pair.standing, failed } } : pair;
  });
  return { ...change, unfinished };
}
