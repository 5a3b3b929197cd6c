import { requireDatabaseCluster } from "../../database/cluster.ts";
import { getDatabaseEngine } from "../../database/engines.ts";
import type { ConnectivityMonitorSettings } from "../../elected/elected.ts";
import { getStoreDefinition } from "../../store/stores.ts";
import type { Plan, PlannedDatabase, PlannedStoreServer } from "../../../plan/plan.ts";

/**
 * Plans the connectivity monitor that speeds up failover on a database or data store server. Returns at most one, and
 * none if the load balancers choose the node that receives writes.
 */
export function planConnectivityMonitors(
  plan: Plan,
  node: PlannedDatabase | PlannedStoreServer,
): ConnectivityMonitorSettings[] {
  const cluster = requireDatabaseCluster(plan);
  const [failover, members] =
    node.role === "store"
      ? [getStoreDefinition(node.store).failover?.(node.settings), node.peers]
      : [
          getDatabaseEngine(cluster).getFailoverGuarantee(cluster.settings),
          cluster.nodes.map(({ address }) => address),
        ];
  const peers = members.filter((each) => each !== node.internal);
  // Close connections to a dead peer only in a cluster of three servers: with two, the survivor may have no quorum.
  if (failover?.closesDeadConnections && peers.length > 1)
    return [{ action: "hang up", peers, ...failover.closesDeadConnections }];
  if (failover?.stepDownSeconds === undefined) return [];
  const balancers = plan.loadBalancers.map(({ internal }) => internal);
  return [
    { action: "yield", peers, seconds: failover.stepDownSeconds, role: node.role, vip: plan.internal.vip, balancers },
  ];
}
