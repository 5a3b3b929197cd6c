import type { PlannedServer } from "../plan/plan.ts";
import type { DeployedServer } from "../state/deployed.ts";
import { mapValues } from "../base/collections.ts";

/** A server that is both in the plan and in the state. */
export interface PlannedAndDeployedServer {
  planned: PlannedServer;
  current: DeployedServer;
}

/** The planned and the deployed servers, matched by ID. */
export interface MatchedServers {
  created: PlannedServer[];
  /** The deployed servers that stay in the plan and have been fully configured at least once. */
  kept: PlannedAndDeployedServer[];
  /** Servers that were created but never fully configured. They serve no traffic yet. */
  unfinished: PlannedAndDeployedServer[];
  /** Servers that are no longer in the plan. They are deleted at the end of the run. */
  leaving: DeployedServer[];
  /** The deployed servers whose availability zone in the stack file differs from the zone in the Pulumi state. */
  rezoned: PlannedAndDeployedServer[];
}

/** Computes a value for each server, by server ID. Servers for which it is undefined are left out. */
export function mapDeployedServers<T>(
  pairs: readonly PlannedAndDeployedServer[],
  transform: (pair: PlannedAndDeployedServer) => T | undefined,
): Record<string, T> {
  return mapValues(Object.fromEntries(pairs.map((pair) => [pair.planned.id, pair])), transform);
}
