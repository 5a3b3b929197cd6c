import { ServerConfig } from "./ServerFiles.ts";
import type { Deployed } from "./deployed.ts";

/** Lists each configuration that a server may have: the one in the state, and any that an interrupted run was pushing. */
export function listPossiblyDeployedConfigs(
  { id }: { id: string },
  { configs, temporaryConfigs, rollout }: Pick<Deployed, "configs" | "temporaryConfigs" | "rollout">,
): ServerConfig[] {
  const interrupted = rollout.isComplete ? [] : (rollout.possibleBundles[id] ?? []);
  return [temporaryConfigs[id] ?? configs[id] ?? [], interrupted.map((bundle) => new ServerConfig(bundle))].flat();
}
