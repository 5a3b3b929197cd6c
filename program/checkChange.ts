import {
  type Change,
  computeClusterChange,
  type CloudFacts,
  type OperatorOverrides,
  matchServers,
  NO_CLOUD_FACTS,
  omitGuests,
} from "../core/diff/change.ts";
import { checkPasswordRotation } from "../core/diff/checks/secrets.ts";
import { checkZoneCapacity } from "../core/diff/checks/zones.ts";
import { checkDiff } from "../core/diff/checkDiff.ts";
import { isReplacementRequested } from "../core/diff/irreplaceable.ts";
import { activeSecretVersions } from "../core/diff/secretVersions.ts";
import { checkRunHistory, type DeploymentHistoryCheck } from "./checks/runHistory.ts";
import {
  checkCloudResources,
  findStoppedServers,
  queryImagesAndZones,
  queryPortSecurity,
} from "./checks/cloudResources.ts";
import { warnRetiredFlavors } from "./checks/flavors.ts";
import { queryBootVolumeSizes } from "./cloud/growBootVolumes.ts";
import { queryRetiredFlavors } from "./cloud/retiredFlavors.ts";
import { withNovaFaults } from "./cloud/serverFailures.ts";
import { inspectExistingHosts, checkExistingHosts } from "./hosts/checkExistingHosts.ts";
import { warnIrreversibleUpgrade } from "./checks/images.ts";
import { checkDepartingLoadBalancers } from "./checks/departingLoadBalancers.ts";
import { checkServerData, listDataOverSsh } from "./checks/serverData.ts";
import { checkSshAgent } from "./checks/sshAgent.ts";
import { type NewExternalAddress, newExternalAddresses, warnAllocationPoolOverlap } from "./checks/takenAddresses.ts";
import { checkCloudUserRole } from "./cloud/probeAddresses.ts";
import { firstProblemPerPath } from "../core/config/problems.ts";
import type { LoadedStack } from "./loadStack.ts";
import type { RunOptions } from "./options.ts";
import { failOnProblems, failUnlessPreview, logWarnings } from "./report.ts";
import { checkDedicatedChange } from "./hosts/dedicated/checkDedicatedChange.ts";
import { checkGuestsFit, measureCloudHost } from "./checks/hostCapacity.ts";
import type { Deployed } from "../core/state/deployed.ts";

/** The difference between the plan and the deployed state, after all read-only checks have passed. */
export interface ValidatedClusterChange {
  change: Change;
  /** The server deletions and replacements that the operator allows. */
  intent: OperatorOverrides;
  cloud: CloudFacts;
  newAddresses: NewExternalAddress[];
  history: DeploymentHistoryCheck;
}

/**
 * Compares the plan with the deployed state and the cloud, and fails if the change is unsafe or cannot succeed.
 * Read-only.
 */
export async function checkChange(stack: LoadedStack, options: RunOptions): Promise<ValidatedClusterChange> {
  const { plan, secrets, deployed } = stack;
  const { isRecoveryRun, openCloudSession } = options;
  const intent = readOperatorIntent(stack, options);
  if (plan.source === "dedicated")
    return { ...(await checkDedicatedChange(stack, plan, intent, options)), cloud: NO_CLOUD_FACTS, newAddresses: [] };
  const { cloud, problems: cloudProblems } = await queryCloudFacts(stack, intent, options);
  const change = computeClusterChange(plan, deployed, intent, cloud);
  const changeWithFaults = await withNovaFaults(change, openCloudSession);

  // A cluster whose Pulumi state is lost looks new, but has to keep its `rootSecret`.
  const isStateLost = isRecoveryRun && change.isFirstDeployment;
  failOnProblems([
    ...(isStateLost ? [] : checkDiff(plan, intent, secrets, deployed, changeWithFaults, cloud)),
    ...(options.isTargetedRun ? [] : checkPasswordRotation(change)),
    ...cloudProblems,
    // Skip the cloud checks during `ha-cluster recover`: resources left by the interrupted run still hold the
    // addresses.
    ...(isRecoveryRun ? [] : await checkCloudResources(plan, deployed, omitGuests(changeWithFaults), openCloudSession)),
    ...(await checkGuestsFit(plan, change, measureCloudHost)),
  ]);
  if (!options.isReadOnly) await runChecksOnServers(stack, change);
  failOnProblems(await checkServerData(change, deployed, { ...options, ...intent }, listDataOverSsh(stack, options)));

  const history = await checkRunHistory(withNovaServers(deployed), stack.name, options.overwriteRun, openCloudSession);
  const newAddresses = newExternalAddresses(plan, deployed, change);
  if (!isRecoveryRun)
    failUnlessPreview(
      [
        ...history.problems,
        ...(await checkSshAgent(options.sshAgentSocket)),
        ...(await checkCloudUserRole(plan, newAddresses, openCloudSession)),
      ],
      options,
    );
  // In `pulumi up`, prepareCloud() checks the availability zones' capacity instead, after creating test servers.
  if (options.isReadOnly) failOnProblems(firstProblemPerPath(checkZoneCapacity(change, cloud)));

  logWarnings([...(await warnIrreversibleUpgrade(plan, change)), ...(await warnRetiredFlavors(change))]);
  if (newAddresses.length > 0) logWarnings(await warnAllocationPoolOverlap(plan));
  return { change, intent, cloud, newAddresses, history };
}

function readOperatorIntent({ spec, deployed }: LoadedStack, options: RunOptions): OperatorOverrides {
  const { replaceTargets } = options;
  const targeted = deployed.servers.filter(({ id }) =>
    deployed.serverResources.some(
      (each) => each.kind === "server" && each.server === id && isReplacementRequested(each, replaceTargets),
    ),
  );
  return {
    mayDelete: spec.mayDelete,
    mayReplace: spec.mayReplace,
    mayDestroy: spec.mayDestroy,
    mayRepair: [...options.serversToReplace, ...targeted.map(({ hostname }) => hostname)],
    replaceTargets,
    lostServers: options.lostServers,
    rebuilt: options.rebuiltServers,
    unhealthy: options.unhealthyServers,
    deployedDatabaseTls: options.deployedDatabaseTls,
  };
}

function withNovaServers(deployed: Deployed): Deployed {
  return { ...deployed, servers: deployed.servers.filter(({ guest }) => !guest) };
}

async function queryCloudFacts({ plan, deployed: all }: LoadedStack, intent: OperatorOverrides, options: RunOptions) {
  const deployed = withNovaServers(all);
  const [{ cloud, problems }, { enablesPortSecurity, problems: networkProblems }, retiredFlavors, bootVolumeSizes] =
    await Promise.all([
      queryImagesAndZones(plan, omitGuests(matchServers(plan, all)), intent),
      queryPortSecurity(plan, deployed, options.openCloudSession),
      queryRetiredFlavors(deployed, options.openCloudSession),
      queryBootVolumeSizes(deployed, options.openCloudSession),
    ]);
  // A new database password can only be sent to servers that are running.
  const isRotatingPassword = activeSecretVersions(plan.secretVersions, deployed).databasePassword.length > 1;
  const off =
    isRotatingPassword && !options.isPreview ? await findStoppedServers(deployed, options.openCloudSession) : [];
  return {
    cloud: { ...cloud, stoppedServers: off, enablesPortSecurity, retiredFlavors, bootVolumeSizes },
    // During `ha-cluster recover`, ports that are missing from the state may exist.
    problems: [...problems, ...(options.isRecoveryRun ? [] : networkProblems)],
  };
}

/** The checks that connect to servers. A preview skips them, so it works without access to the servers. */
async function runChecksOnServers({ spec, plan, secrets, deployed }: LoadedStack, change: Change): Promise<void> {
  if (spec.machines.source === "existing")
    failOnProblems(checkExistingHosts(await inspectExistingHosts(plan, secrets), plan, secrets, deployed));
  failOnProblems(await checkDepartingLoadBalancers(change));
}
