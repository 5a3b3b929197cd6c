import { mapValues } from "../../../base/collections.ts";
import type { Plan } from "../../../plan/plan.ts";
import type { Deployed } from "../../../state/deployed.ts";
import { DATABASE_SHARE_FILE } from "../../app/capacity.ts";
import { planDatabaseShares } from "../plan/planDatabaseShare.ts";

/** Plans the shares of database connections again, so that a new server or group leaves those of the others alone. */
export function keepDatabaseShares(plan: Plan, { configs }: Pick<Deployed, "configs">): Plan {
  if (!plan.database) return plan;
  const deployed = mapValues(configs, (config) => config.readList(DATABASE_SHARE_FILE).map(Number)[0]);
  const shares = planDatabaseShares(plan.appServers, plan.database, deployed);
  return {
    ...plan,
    appServers: plan.appServers.map((node) =>
      node.databaseShare === undefined ? node : { ...node, databaseShare: shares.get(node.group)! },
    ),
  };
}
