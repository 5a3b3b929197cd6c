import { reconcileStateWithCloud, type StateRecoveryPlan, createEmptyRecoveryPlan } from "./decide.ts";
import type { CloudInventory } from "./inventory.ts";
import { addImportedResourcesToState } from "./state.ts";
import type { ExportedDeployment } from "../../core/state/resources.ts";

/**
 * The maximum number of passes that import OpenStack resources into the Pulumi state. Each imported resource can
 * identify others, so rebuilding a lost state takes up to six passes: network, subnet, router interface, port, server,
 * volume attachment.
 */
export const MAX_RESOURCE_IMPORT_ROUNDS = 7;

/** Imports into the Pulumi state every OpenStack resource that can be identified without the stack file. */
export function importCloudResourcesIntoState(
  before: ExportedDeployment,
  cloud: CloudInventory,
): { deployment: ExportedDeployment; decision: StateRecoveryPlan } {
  let [deployment, last] = [before, createEmptyRecoveryPlan()];
  const adopted: StateRecoveryPlan["adopted"] = [];
  for (let round = 0; round < MAX_RESOURCE_IMPORT_ROUNDS; round++) {
    last = reconcileStateWithCloud(deployment, cloud);
    if (last.adopted.length === 0) break;
    adopted.push(...last.adopted);
    deployment = addImportedResourcesToState(deployment, last.adopted);
  }
  return { deployment, decision: { ...last, adopted } };
}
