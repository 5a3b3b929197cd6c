import { type Change, computeClusterChange } from "../core/diff/change.ts";
import { checkZoneCapacity } from "../core/diff/checks/zones.ts";
import type { ZoneCapacity } from "../core/diff/zoneMoves.ts";
import { growBootVolumes } from "./cloud/growBootVolumes.ts";
import { listLockServers } from "./lockCluster.ts";
import { addPortAddresses } from "./cloud/portAddresses.ts";
import { watchServerFailures } from "./cloud/serverFailures.ts";
import { probeZoneCapacity } from "./cloud/probeZoneCapacity.ts";
import { probeAddresses } from "./cloud/probeAddresses.ts";
import { firstProblemPerPath } from "../core/config/problems.ts";
import type { ValidatedClusterChange } from "./checkChange.ts";
import type { LoadedStack } from "./loadStack.ts";
import type { RunOptions } from "./options.ts";
import { failOnProblems, logWarnings } from "./report.ts";
import { hasCloud } from "../core/base/machineSources.ts";

export interface ChangeReadyToDeploy extends ValidatedClusterChange {
  /**
   * The latest deployment's number and author, as stored in the Nova server descriptions. Absent in a read-only run.
   */
  runNote?: string;
}

/**
 * Makes the OpenStack changes that are not Pulumi resources: tests for free IP addresses and zone capacity, adds new
 * addresses to the load balancers' ports, grows boot volumes, and records this deployment in Nova. Does nothing in a read-only run,
 * or without a cloud.
 *
 * @returns the diff, with server moves ordered by the capacity that was found
 */
export async function prepareCloud(
  stack: LoadedStack,
  diff: ValidatedClusterChange,
  options: RunOptions,
): Promise<ChangeReadyToDeploy> {
  if (options.isReadOnly || !hasCloud(stack.plan)) return diff;
  const { plan, deployed } = stack;
  const { openCloudSession } = options;
  failOnProblems(await probeAddresses(plan, diff.newAddresses, openCloudSession));

  const changeWith = (zoneCapacity: ZoneCapacity): Change =>
    computeClusterChange(plan, deployed, diff.intent, { ...diff.cloud, zoneCapacity });
  const capacity = await probeZoneCapacity(deployed, plan.clusterName, changeWith, openCloudSession);
  const cloud = { ...diff.cloud, zoneCapacity: capacity.zoneCapacity };
  const change = changeWith(capacity.zoneCapacity);
  failOnProblems([...capacity.problems, ...firstProblemPerPath(checkZoneCapacity(change, cloud))]);

  if (change.growing.length > 0 && !options.isTargetedRun)
    failOnProblems(await growBootVolumes(change.growing, listLockServers(stack, options), await openCloudSession()));
  if (!options.isTargetedRun) failOnProblems(await addPortAddresses(plan, change, openCloudSession));
  void watchServerFailures(change, openCloudSession, logWarnings);
  return { ...diff, change, cloud, runNote: await diff.history.recordRunInCloud() };
}
