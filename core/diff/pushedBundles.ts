import type { Deployed, DeployedServer } from "./deployed";

/** Whether the server still has the temporary configuration of a two-step rollout, according to the Pulumi state. */
export function hasTemporaryConfig(
  { id, transitionLabel }: Pick<DeployedServer, "id" | "transitionLabel">,
  { pushTriggers }: Deployed,
): boolean {
  return transitionLabel !== undefined && !(pushTriggers[id] ?? "").split("; ").includes(transitionLabel);
}

/**
 * Lists each set of configuration files that a server may have: the set in the Pulumi state, and any that an
 * interrupted run was installing.
 */
export function listPossiblyDeployedConfigs(
  server: Pick<DeployedServer, "id" | "transitionLabel">,
  deployed: Deployed,
): string[] {
  const { id } = server;
  const { bundles, temporaryConfigFiles: transitionalBundles, rollout } = deployed;
  const known = hasTemporaryConfig(server, deployed) ? transitionalBundles[id] : bundles[id];
  return [known, ...(rollout.isComplete ? [] : (rollout.possibleBundles[id] ?? []))].filter(
    (each) => each !== undefined,
  );
}
