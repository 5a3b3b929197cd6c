import { checkChange } from "./program/checkChange";
import { type ClusterOutputs, declareCluster } from "./program/declareCluster";
import { declareRoutedCluster } from "./program/declareRoutedCluster";
import { loadStack } from "./program/loadStack";
import { lockCluster } from "./program/lockCluster";
import { readRunOptions } from "./program/options";
import { prepareCloud } from "./program/prepareCloud";
import { protectAppGroups } from "./program/protectAppGroups";

/**
 * Validates the configuration and compares it with the deployed state before declaring any resource.
 *
 * @param config set by api.ts, to use instead of the stack file; Pulumi passes no argument
 */
export = async (config?: Record<string, unknown>): Promise<ClusterOutputs> => {
  const given = readRunOptions(process.env);
  const [stack, options] = await protectAppGroups(await loadStack(given, config), given);
  const diff = await lockCluster(stack, options, checkChange(stack, options));
  const prepared = await prepareCloud(stack, diff, options);
  if (stack.plan.external.routed) return declareRoutedCluster(stack, prepared, options);
  return declareCluster(stack, prepared, options);
};
