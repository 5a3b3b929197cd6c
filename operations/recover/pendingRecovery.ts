import type { CloudSession } from "../../clients/openstack/session";
import { assertStateMatchesCloud, reconcileStateWithCloud, describeRecoveryDecision } from "./decide";
import { readInventory } from "./inventory";
import type { ExportedDeployment } from "./state";

/**
 * Describes what {@link recoverStackState} must do before the next deployment. Returns an empty list if the state matches the cloud.
 *
 * @param exported the output of `pulumi stack export`, with or without secrets
 */
export async function listPendingRecoverySteps(session: CloudSession, exported: string): Promise<string[]> {
  const { deployment } = JSON.parse(exported) as { deployment: ExportedDeployment };
  const cloud = await readInventory(session);
  assertStateMatchesCloud(deployment, cloud);
  const { adopted, ambiguous } = reconcileStateWithCloud(deployment, cloud);
  return describeRecoveryDecision({ adopted, ambiguous, abandonedCreates: [] });
}
