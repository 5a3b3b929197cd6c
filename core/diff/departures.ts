import { storeName } from "../tiers/store/stores";
import type { Deployed, DeployedServer } from "./deployed";
import { fileIn } from "./files";
import type { Pair } from "./matched";
import { textsOf } from "./pushedBundles";

/** Marks the permanent removal of a server. It is stored in the state, so the value must never change. */
export const LEAVES = "leaves";

/** Whether it has said farewell for good, and has not served since. */
export function hasLeft({ id, farewell }: DeployedServer, { after }: Deployed): boolean {
  return farewell?.startsWith(LEAVES) === true && !(after[id] ?? "").split("; ").includes(farewell);
}

/** Whether a database, a witness or a store's server may be shut out by the firewall of a peer that stays. */
export function isForgotten(server: DeployedServer, kept: readonly Pair[], deployed: Deployed): boolean {
  const { role, addresses } = server;
  const isPeer = ({ standing }: Pair): boolean =>
    role === "store"
      ? standing.role === role && storeName(standing) === storeName(server)
      : standing.role === "database" && (role === "database" || role === "witness");
  return kept
    .filter(isPeer)
    .flatMap(({ standing }) => textsOf(standing, deployed))
    .some(
      (text) =>
        !fileIn(text, "/etc/nftables.conf")
          .split(/[\s,]+/)
          .includes(addresses.internal![0]!),
    );
}
