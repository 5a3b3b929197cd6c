import { databaseOf } from "../tiers/database/cluster";
import { engineOf } from "../tiers/database/engines";
import type { MonitorSettings } from "../tiers/elected/elected";
import { storeOf } from "../tiers/store/stores";
import type { Plan, PlannedDatabase, PlannedStoreServer } from "./plan";

/**
 * Plans the connectivity watchdog that speeds up failover on a database or data store server. Returns at most one, and
 * none if the load balancers choose the node that receives writes.
 */
export function planWriterWatches(plan: Plan, node: PlannedDatabase | PlannedStoreServer): MonitorSettings[] {
  const cluster = databaseOf(plan);
  const [failover, members] =
    node.role === "store"
      ? [storeOf(node.store).failover?.(node.settings), node.peers]
      : [engineOf(cluster).failover(cluster.settings), cluster.nodes.map(({ address }) => address)];
  const peers = members.filter((each) => each !== node.internal);
  // With only two members, the remaining one may have no quorum.
  if (failover?.closesDeadConnections && peers.length > 1)
    return [{ action: "hang up", peers, ...failover.closesDeadConnections }];
  if (failover?.stepDownSeconds === undefined) return [];
  const balancers = plan.loadBalancers.map(({ internal }) => internal);
  return [
    { action: "yield", peers, seconds: failover.stepDownSeconds, role: node.role, vip: plan.internal.vip, balancers },
  ];
}
