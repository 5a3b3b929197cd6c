import { getStoreNameOfServer } from "../tiers/store/stores";
import type { Deployed, DeployedServer } from "./deployed";
import { fileInBundle } from "./files";
import type { PlannedAndDeployedServer } from "./matched";
import { listPossiblyDeployedConfigs } from "./pushedBundles";

/** The reason recorded when a server is taken out of service for good. Stored in the state, so it must never change. */
export const REMOVAL_REASON = "leaves";

/** Whether the server was decommissioned for removal and has not returned to service since. */
export function isDecommissioned({ id, decommissionReason }: DeployedServer, { pushTriggers }: Deployed): boolean {
  return (
    decommissionReason?.startsWith(REMOVAL_REASON) === true &&
    !(pushTriggers[id] ?? "").split("; ").includes(decommissionReason)
  );
}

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
    .some(
      (text) =>
        !fileInBundle(text, "/etc/nftables.conf")
          .split(/[\s,]+/)
          .includes(addresses.internal![0]!),
    );
}
