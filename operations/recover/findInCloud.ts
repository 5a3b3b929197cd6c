import { reconcileStateWithCloud, type RecoveryDecision, emptyRecoveryDecision } from "./decide";
import type { CloudInventory } from "./inventory";
import { type ExportedDeployment, withAdoptedResources } from "./state";

/**
 * Each adopted resource can identify more, as a network identifies its ports. A lost state needs four rounds: network,
 * subnet, port, server.
 */
export const MAX_ADOPTION_ROUNDS = 6;

/** Adopts every resource that can be identified without the stack file, repeating until no more are found. */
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
