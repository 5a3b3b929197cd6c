import { checkChange } from "./checkChange";
import { type ClusterOutputs, declareCluster } from "./declareCluster";
import { declareRoutedCluster } from "./declareRoutedCluster";
import { loadStack } from "./loadStack";
import { lockCluster } from "./lockCluster";
import { readRunOptions } from "./options";
import { prepareCloud } from "./prepareCloud";
import { protectAppGroups } from "./protectAppGroups";

/**
 * Validates the configuration and compares it with the deployed state before declaring any resource.
 *
 * @param config to use instead of the stack file
 */
export async function runCluster(config?: Record<string, unknown>): Promise<ClusterOutputs> {
  const given = readRunOptions(process.env);
  const [stack, options] = await protectAppGroups(await loadStack(given, config), given);
  const diff = await lockCluster(stack, options, checkChange(stack, options));
  const prepared = await prepareCloud(stack, diff, options);
  if (stack.plan.external.routed) return declareRoutedCluster(stack, prepared, options);
  return declareCluster(stack, prepared, options);
}
