import { setTimeout as pause } from "node:timers/promises";
import { type Change, repairedOf } from "../../core/diff/change";
import { flavorOf, pathOf } from "../../core/diff/checks/machines";
import { zoneOf } from "../../core/diff/checks/zones";
import type { Problem } from "../../core/config/problems";
import { Nova, type Server } from "../../clients/openstack/nova";
import { type CloudSession, isShutOut } from "../../clients/openstack/session";
import type { PlannedServer } from "../../core/plan/plan";

/** Describes a failed server with Nova's fault message. The provider only reports "unexpected state 'ERROR' … %!s(<nil>)". */
function problemOf(node: PlannedServer, { fault }: Server): Problem {
  const reason = fault!.message.trim();
  const cause = `Nova cannot create ${node.hostname} (${node.flavor!}) in ${node.availabilityZone}: ${reason}`;
  const nextStep = "then run `pulumi up`, which explains how to continue";
  return reason.includes("No valid host")
    ? {
        path: flavorOf(node),
        cause,
        mend: `the zone has no capacity for it: use a smaller flavor, change ${zoneOf(node)}, or contact the provider; ${nextStep}`,
      }
    : { path: pathOf(node), cause, mend: `report this error to the provider; ${nextStep}` };
}

function problemsOf(nodes: readonly PlannedServer[], failed: readonly Server[]): Problem[] {
  return nodes.flatMap((node) =>
    failed.filter(({ name }) => name === node.hostname).map((server) => problemOf(node, server)),
  );
}

/**
 * Reports each server of this run that Nova fails to create, once. The provider's error ends the run, and later output
 * is lost, so this polls more often than the provider (after ten seconds, then every three or more). It never fails the
 * program or keeps it from exiting.
 */
export async function watchServerFailures(
  change: Change,
  openSession: () => Promise<CloudSession>,
  report: (problems: Problem[]) => void,
): Promise<void> {
  const recreated = [...change.replaced, ...change.remade, ...change.unfinished, ...repairedOf(change)];
  const nodes = [...new Set([...change.created, ...recreated.map(({ planned }) => planned)])];
  if (nodes.length === 0) return;
  const session = await openSession().catch(() => undefined);
  if (!session) return;
  const reported = new Set(recreated.map(({ standing: current }) => current.machine));
  for (;;) {
    await pause(2000, undefined, { ref: false });
    const all = await new Nova(session).failed().catch((error: unknown) => (isShutOut(error) ? undefined : []));
    // Stop after a refused login: Keystone may lock a user after repeated failures.
    if (!all) return;
    // Nova sets the status before the fault.
    const newFailures = all.filter(({ id, fault }) => fault !== undefined && !reported.has(id));
    for (const { id } of newFailures) reported.add(id);
    report(problemsOf(nodes, newFailures));
  }
}

/** Replaces the provider's error with Nova's fault message for the servers that an earlier run failed to create. */
export async function withNovaFaults(change: Change, openSession: () => Promise<CloudSession>): Promise<Change> {
  if (change.unfinished.every(({ standing: current }) => current.failed === undefined)) return change;
  const all = await openSession()
    .then((session) => new Nova(session).failed())
    .catch(() => []);
  const unfinished = change.unfinished.map((pair): typeof pair => {
    const failed = all.find(({ id }) => id === pair.standing.machine)?.fault?.message.trim();
    return failed && pair.standing.failed ? { ...pair, standing: { ...pair.standing, failed } } : pair;
  });
  return { ...change, unfinished };
}
