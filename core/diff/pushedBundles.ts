import type { Deployed, DeployedServer } from "./deployed";

/** Whether the server still has its transitional configuration, according to the state. */
export function isInTransition({ id, between }: Pick<DeployedServer, "id" | "between">, { after }: Deployed): boolean {
  return between !== undefined && !(after[id] ?? "").split("; ").includes(between);
}

/** All bundles that a server may have: the one in the state, and any that an interrupted run was pushing. */
export function possibleBundlesOf(server: Pick<DeployedServer, "id" | "between">, deployed: Deployed): string[] {
  const { id } = server;
  const { bundles, betweens, rollout } = deployed;
  const known = isInTransition(server, deployed) ? betweens[id] : bundles[id];
  return [known, ...(rollout.ended ? [] : (rollout.brings[id] ?? []))].filter((each) => each !== undefined);
}
