import type { Deployed, DeployedServer } from "./deployed";

/** Whether the server still has its transitional configuration, according to the state. */
export function isInTransition(
  { id, transitionLabel }: Pick<DeployedServer, "id" | "transitionLabel">,
  { pushTriggers }: Deployed,
): boolean {
  return transitionLabel !== undefined && !(pushTriggers[id] ?? "").split("; ").includes(transitionLabel);
}

/** All bundles that a server may have: the one in the state, and any that an interrupted run was pushing. */
export function possibleBundlesOf(
  server: Pick<DeployedServer, "id" | "transitionLabel">,
  deployed: Deployed,
): string[] {
  const { id } = server;
  const { bundles, transitionalBundles, rollout } = deployed;
  const known = isInTransition(server, deployed) ? transitionalBundles[id] : bundles[id];
  return [known, ...(rollout.isComplete ? [] : (rollout.possibleBundles[id] ?? []))].filter(
    (each) => each !== undefined,
  );
}
