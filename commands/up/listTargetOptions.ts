import type { Deployed } from "../../core/state/deployed.ts";
import { CLUSTER_TYPE } from "../../core/state/resources.ts";

/** Targets the servers' resources, those that they may get, and the cluster's component, which records their release. */
export function listTargetOptions(ids: readonly string[], { resources, componentUrns }: Deployed): string[] {
  return [
    componentUrns[CLUSTER_TYPE]!,
    ...resources.filter(({ server }) => server !== undefined && ids.includes(server)).map(({ urn }) => urn),
    ...ids.flatMap((id) => [`**::${id}-release*`, `**::${id}-election-ports`]),
  ].map((pattern) => `--target=${pattern}`);
}
