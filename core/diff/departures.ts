import { getStoreNameOfServer } from "../tiers/store/stores.ts";
import type { Deployed, DeployedServer } from "../state/deployed.ts";
import type { PlannedAndDeployedServer } from "./matched.ts";
import { listPossiblyDeployedConfigs } from "../state/listPossiblyDeployedConfigs.ts";

/** Whether the firewall of a remaining peer may already block this database, witness or store server. */
export function mayBeBlockedByPeerFirewall(
  server: DeployedServer,
  kept: readonly PlannedAndDeployedServer[],
  deployed: Deployed,
): boolean {
  const { role, addresses } = server;
  const isPeer = ({ current }: PlannedAndDeployedServer): boolean =>
    role === "store"
      ? current.role === role && getStoreNameOfServer(current) === getStoreNameOfServer(server)
      : current.role === "database" && (role === "database" || role === "witness");
  return kept
    .filter(isPeer)
    .flatMap(({ current }) => listPossiblyDeployedConfigs(current, deployed))
    .some((config) => !config.allowsTrafficFrom(addresses.internal![0]!));
}
