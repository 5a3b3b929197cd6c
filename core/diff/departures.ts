import { storeName } from "../tiers/store/stores";
import type { Deployed, DeployedServer } from "./deployed";
import { fileIn } from "./files";
import type { Pair } from "./matched";
import { textsOf } from "./pushedBundles";

/** Marks the permanent removal of a server. It is stored in the state, so the value must never change. */
export const LEAVES = "leaves";

/** Whether the server was decommissioned for removal and has not returned to service since. */
export function hasLeft({ id, farewell }: DeployedServer, { after }: Deployed): boolean {
  return farewell?.startsWith(LEAVES) === true && !(after[id] ?? "").split("; ").includes(farewell);
}

/** Whether the firewall of a remaining peer may already block this database, witness or store server. */
export function isForgotten(server: DeployedServer, kept: readonly Pair[], deployed: Deployed): boolean {
  const { role, addresses } = server;
  const isPeer = ({ standing: current }: Pair): boolean =>
    role === "store"
      ? current.role === role && storeName(current) === storeName(server)
      : current.role === "database" && (role === "database" || role === "witness");
  return kept
    .filter(isPeer)
    .flatMap(({ standing: current }) => textsOf(current, deployed))
    .some(
      (text) =>
        !fileIn(text, "/etc/nftables.conf")
          .split(/[\s,]+/)
          .includes(addresses.internal![0]!),
    );
}
