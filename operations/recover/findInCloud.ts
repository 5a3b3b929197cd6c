import { reconcileStateWithCloud, type RecoveryDecision, emptyRecoveryDecision } from "./decide";
import type { CloudInventory } from "./inventory";
import { type ExportedDeployment, withAdoptedResources } from "./state";

/**
 * The maximum number of passes that import OpenStack resources into the Pulumi state. Each imported resource can
 * identify others, so rebuilding a lost state takes four passes: network, subnet, Neutron port, server.
 */
export const MAX_ADOPTION_ROUNDS = 6;

/** Imports into the Pulumi state every OpenStack resource that can be identified without the stack file. */
export function adoptFromCloud(
  before: ExportedDeployment,
  cloud: CloudInventory,
): { deployment: ExportedDeployment; decision: RecoveryDecision } {
  let [deployment, last] = [before, emptyRecoveryDecision()];
  const adopted: RecoveryDecision["adopted"] = [];
  for (let round = 0; round < MAX_ADOPTION_ROUNDS; round++) {
    last = reconcileStateWithCloud(deployment, cloud);
    if (last.adopted.length === 0) break;
    adopted.push(...last.adopted);
    deployment = withAdoptedResources(deployment, last.adopted);
  }
  return { deployment, decision: { ...last, adopted } };
}
