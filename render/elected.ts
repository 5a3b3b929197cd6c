import type { ConfigFile } from "../base/file";
import type { Plan, PlannedDatabase, PlannedStoreServer } from "../plan/plan";
import { databaseOf } from "../tiers/database/cluster";
import { engineOf } from "../tiers/database/engines";
import { watchFile } from "../tiers/elected/elected";
import { storeOf } from "../tiers/store/stores";

/** None where load balancers choose the writer. */
export function electedFiles(plan: Plan, node: PlannedDatabase | PlannedStoreServer): ConfigFile[] {
  const cluster = databaseOf(plan);
  const [failover, members] =
    node.role === "store"
      ? [storeOf(node.store).failover?.(node.settings), node.peers]
      : [engineOf(cluster).failover(cluster.settings), cluster.nodes.map(({ address }) => address)];
  if (failover?.yieldsAfter === undefined) return [];
  return [
    watchFile({
      role: node.role,
      vip: plan.internal.vip,
      balancers: plan.loadBalancers.map(({ internal }) => internal),
      peers: members.filter((each) => each !== node.internal),
      seconds: failover.yieldsAfter,
    }),
  ];
}
