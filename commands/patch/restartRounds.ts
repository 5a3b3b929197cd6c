import type { RebootPolicy, ServerUpdateStatus } from "./facts.ts";
import type { PlannedPatch } from "./formatPlan.ts";
import { type PatchActions, type PatchOutcome, runPatchRollout, waitForHealthyCluster } from "./rollout.ts";

export interface RestartActions extends PatchActions {
  /** Returns the server's current status, or an error message. */
  queryUpdateStatus: (server: PlannedPatch) => Promise<ServerUpdateStatus | string>;
}

const describeRestarts = (servers: readonly PlannedPatch[]): string =>
  servers.flatMap(({ name, facts }) => facts.requiredRestarts?.map((each) => `${name}: ${each}`) ?? []).join("\n");

/**
 * Patches the servers, and then restarts the databases and the witness until none requires it. A change such as the move
 * to TLS takes several rounds, because every member must finish one step before any can take the next.
 */
export async function patchInRounds(
  planned: readonly PlannedPatch[],
  rebootPolicy: RebootPolicy,
  actions: RestartActions,
  signal: AbortSignal,
): Promise<PatchOutcome> {
  const members = planned.filter(({ role }) => role === "database" || role === "witness");
  let outcome = await runPatchRollout(planned, rebootPolicy, await waitForHealthyCluster(actions), actions, signal);
  let previous = describeRestarts(members);
  while (previous !== "" && !outcome.stopped) {
    const round: PlannedPatch[] = [];
    for (const server of members) {
      const facts = await actions.queryUpdateStatus(server);
      if (typeof facts === "string") return { ...outcome, stopped: { server: server.name, why: facts } };
      if (facts.requiredRestarts) round.push({ ...server, facts });
    }
    if (round.length === 0) break;
    const restarts = describeRestarts(round);
    if (restarts === previous)
      return { ...outcome, stopped: { why: `these servers have restarted, but still need to:\n${restarts}` } };
    previous = restarts;
    actions.log(`another round of restarts follows:\n${restarts.replace(/^/gm, "  ")}`);
    const next = await runPatchRollout(round, "never", await waitForHealthyCluster(actions), actions, signal);
    const done = [...new Set([...outcome.done, ...next.done])];
    outcome = {
      ...next,
      done,
      upToDate: outcome.upToDate.filter((name) => !round.some((each) => each.name === name)),
    };
  }
  return outcome;
}
