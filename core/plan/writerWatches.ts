import { databaseOf } from "../tiers/database/cluster";
import { engineOf } from "../tiers/database/engines";
import type { Watch } from "../tiers/elected/elected";
import { storeOf } from "../tiers/store/stores";
import type { Plan, PlannedDatabase, PlannedStoreServer } from "./plan";

/** One at most; none where load balancers choose the writer. */
export function watchesOf(plan: Plan, node: PlannedDatabase | PlannedStoreServer): Watch[] {
  const cluster = databaseOf(plan);
  const [failover, members] =
    node.role === "store"
      ? [storeOf(node.store).failover?.(node.settings), node.peers]
      : [engineOf(cluster).failover(cluster.settings), cluster.nodes.map(({ address }) => address)];
  const peers = members.filter((each) => each !== node.internal);
  // Of two, the one that is left may not have the vote.
  if (failover?.hangsUp && peers.length > 1) return [{ does: "hang up", peers, ...failover.hangsUp }];
  if (failover?.yieldsAfter === undefined) return [];
  const balancers = plan.loadBalancers.map(({ internal }) => internal);
  return [{ does: "yield", peers, seconds: failover.yieldsAfter, role: node.role, vip: plan.internal.vip, balancers }];
}
