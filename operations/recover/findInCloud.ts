import { decide, type Decision, nothing } from "./decide";
import type { Inventory } from "./inventory";
import { type Deployment, withAdopted } from "./state";

/**
 * Each adopted resource can identify more, as a network identifies its ports. A lost state needs four rounds: network,
 * subnet, port, server.
 */
export const ROUNDS = 6;

/** Adopts every resource that can be identified without the stack file, repeating until no more are found. */
export function inTheCloud(before: Deployment, cloud: Inventory): { deployment: Deployment; decision: Decision } {
  let [deployment, last] = [before, nothing()];
  const adopted: Decision["adopted"] = [];
  for (let round = 0; round < ROUNDS; round++) {
    last = decide(deployment, cloud);
    if (last.adopted.length === 0) break;
    adopted.push(...last.adopted);
    deployment = withAdopted(deployment, last.adopted);
  }
  return { deployment, decision: { ...last, adopted } };
}
