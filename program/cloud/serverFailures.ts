import { setTimeout as pause } from "node:timers/promises";
import { type Change, serversToRepair } from "../../core/diff/change.ts";
import { configKeyForFlavor, configKeyForServer } from "../../core/diff/checks/machines.ts";
import { configKeyForAvailabilityZone } from "../../core/diff/checks/zones.ts";
import type { Problem } from "../../core/config/problems.ts";
import { Nova, type NovaServer } from "../../clients/openstack/nova.ts";
import { type CloudSession, isUnauthorized } from "../../clients/openstack/session.ts";
import type { PlannedServer } from "../../core/plan/plan.ts";

/**
 * Describes a failed server with Nova's fault message. The provider only reports "unexpected state 'ERROR' …
 * %!s(<nil>)".
 */
function describeServerFault(node: PlannedServer, { fault }: NovaServer): Problem {
  const reason = fault!.message.trim();
  const cause = `Nova cannot create ${node.hostname} (${node.flavor!}) in ${node.availabilityZone}: ${reason}`;
  const nextStep = "then run `pulumi up`, which explains how to continue";
  return reason.includes("No valid host")
    ? {
        path: configKeyForFlavor(node),
        cause,
        hint: `the zone has no capacity for this server: use a smaller flavor, change ${configKeyForAvailabilityZone(node)}, or contact the provider; ${nextStep}`,
      }
    : { path: configKeyForServer(node), cause, hint: `report this error to the provider; ${nextStep}` };
}

function describeServerFaults(nodes: readonly PlannedServer[], failed: readonly NovaServer[]): Problem[] {
  return nodes.flatMap((node) =>
    failed.filter(({ name }) => name === node.hostname).map((server) => describeServerFault(node, server)),
  );
}

/**
 * Reports each server of this run that Nova fails to create, once. The Pulumi provider's error ends the run, and later
 * output is lost, so this function polls Nova more often than the provider (after ten seconds, then every three or
 * more). Polling never fails the program or keeps it from exiting.
 */
export async function watchServerFailures(
  change: Change,
  openSession: () => Promise<CloudSession>,
  report: (problems: Problem[]) => void,
): Promise<void> {
  const recreated = [
    ...change.replaced,
    ...change.recreatedUnfinished,
    ...change.unfinished,
    ...serversToRepair(change),
  ];
  const nodes = [...new Set([...change.created, ...recreated.map(({ planned }) => planned)])];
  if (nodes.length === 0) return;
  const session = await openSession().catch(() => undefined);
  if (!session) return;
  const reported = new Set(recreated.map(({ current }) => current.machine));
  for (;;) {
    await pause(2000, undefined, { ref: false });
    const all = await new Nova(session)
      .listFailedServers()
      .catch((error: unknown) => (isUnauthorized(error) ? undefined : []));
    // Stop after a refused login: Keystone may lock a user after repeated failures.
    if (!all) return;
    // Nova sets a server's ERROR status before its fault message, so wait for the message.
    const newFailures = all.filter(({ id, fault }) => fault !== undefined && !reported.has(id));
    for (const { id } of newFailures) reported.add(id);
    report(describeServerFaults(nodes, newFailures));
  }
}

/** Replaces the provider's error with Nova's fault message for the servers that an earlier run failed to create. */
export async function withNovaFaults(change: Change, openSession: () => Promise<CloudSession>): Promise<Change> {
  if (change.unfinished.every(({ current }) => current.failed === undefined)) return change;
  const all = await openSession()
    .then((session) => new Nova(session).listFailedServers())
    .catch(() => []);
  const unfinished = change.unfinished.map((pair): typeof pair => {
    const failed = all.find(({ id }) => id === pair.current.machine)?.fault?.message.trim();
    return failed && pair.current.failed ? { ...pair, current: { ...pair.current, failed } } : pair;
  });
  return { ...change, unfinished };
}
