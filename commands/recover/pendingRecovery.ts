import type { CloudSession } from "../../clients/openstack/session.ts";
import { assertStateMatchesCloud, reconcileStateWithCloud, describeRecoveryPlan } from "./decide.ts";
import { readInventory } from "./inventory.ts";
import type { ExportedDeployment } from "../../core/state/resources.ts";

/**
 * Lists the Pulumi state corrections that {@link recoverStackState} must make before the next deployment, if any.
 *
 * @param exported the output of `pulumi stack export`, with or without secrets
 */
export async function listPendingRecoverySteps(session: CloudSession, exported: string): Promise<string[]> {
  const { deployment } = JSON.parse(exported) as { deployment: ExportedDeployment };
  const cloud = await readInventory(session);
  assertStateMatchesCloud(deployment, cloud);
  const { adopted, ambiguous } = reconcileStateWithCloud(deployment, cloud);
  return describeRecoveryPlan({ adopted, ambiguous, abandonedCreates: [] });
}
