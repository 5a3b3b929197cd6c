import { firstProblemPerPath, type Problem } from "../config/problems";
import type { Secrets } from "../config/spec";
import type { Plan } from "../plan/plan";
import { type Change, type CloudFacts, type OperatorOverrides, NO_CLOUD_FACTS } from "./change";
import { checkAddressConflicts } from "./checks/addresses";
import { checkDatacenterRemoval } from "./checks/departures";
import { checkServiceContinuity } from "./checks/endpoints";
import { checkFirstIpv6Ports, checkHostChanges, checkOwnConfigUnchanged } from "./checks/hosts";
import {
  checkDatabaseEngineUnchanged,
  checkFrontNetworkUnchanged,
  checkInternalGatewayUnchanged,
  checkInternalNetwork,
  checkInternalIpsUnchanged,
  checkClusterNameUnchanged,
  checkAppRuntimesUnchanged,
  checkMachineSourceUnchanged,
  checkSshUser,
} from "./checks/identity";
import { checkServerStopConflicts, checkFailedServers, checkDecommissionSupport } from "./checks/machines";
import {
  checkPasswordVersionCount,
  checkHostKeyRotation,
  checkNewRootSecret,
  checkVrrpPasswordRotation,
} from "./checks/secrets";
import {
  checkStoresCanRotatePasswords,
  checkStoreRemoval,
  checkStoreDowngrades,
  checkStoreRecreation,
  checkStoreRestarts,
} from "./checks/stores";
import { checkTlsChange } from "./checks/tls";
import {
  checkReadPortReuse,
  checkTwoStepRolloutPrerequisites,
  checkVrrpTransition,
  checkVrrpChangeOnHosts,
} from "./checks/transitions";
import { checkZoneCapacity, checkZoneChanges } from "./checks/zones";
import type { Deployed } from "../state/deployed";
import { checkDatabaseSwitches } from "./groupDatabases";
import { checkRootSecret } from "./rootSecret";
import { checkStorageChange } from "./checks/storage";

/**
 * Returns the reasons to refuse a change, each with a hint on how to make it safely. Examples are replacing, moving or
 * deleting a running server without permission, and replacing all servers of a service at once. Has no side effects.
 */
export function checkDiff(
  plan: Plan,
  { mayDelete, deployedDatabaseTls }: Pick<OperatorOverrides, "mayDelete" | "deployedDatabaseTls">,
  secrets: Secrets,
  deployed: Deployed,
  change: Change,
  cloud: CloudFacts = NO_CLOUD_FACTS,
): Problem[] {
  const source = checkMachineSourceUnchanged(plan, deployed);
  if (source.length > 0) return source;
  if (plan.source === "existing") {
    const switched = checkOwnConfigUnchanged(plan, deployed);
    if (switched.length > 0) return switched;
    if (plan.loadBalancers[0]!.ownConfig) return checkFirstIpv6Ports(plan, deployed);
    return [
      ...checkHostChanges(plan, deployed),
      ...checkVrrpChangeOnHosts(plan, deployed),
      ...checkVrrpPasswordRotation(plan, secrets, deployed, change),
    ];
  }
  const storage = firstProblemPerPath([...checkStorageChange(plan, deployed, change, mayDelete)]);
  if (change.isFirstDeployment) return [...checkNewRootSecret(plan, secrets, deployed), ...storage];
  const network = checkInternalNetwork(plan, deployed);
  const root = checkRootSecret(plan, secrets, deployed, change);
  return [
    ...checkClusterNameUnchanged(plan, deployed),
    ...checkFrontNetworkUnchanged(plan, deployed),
    ...network,
    ...checkInternalGatewayUnchanged(plan, deployed),
    ...(network.length > 0 ? [] : checkInternalIpsUnchanged(change)),
    ...checkAppRuntimesUnchanged(change, deployed),
    ...checkDatabaseEngineUnchanged(plan, deployed),
    ...firstProblemPerPath(checkDatabaseSwitches(plan, deployed)),
    ...checkSshUser(plan, deployed, change),
    ...(root.length > 0
      ? root
      : [
          ...checkPasswordVersionCount(change),
          ...checkHostKeyRotation(change, plan),
          ...checkVrrpPasswordRotation(plan, secrets, deployed, change),
        ]),
    ...checkDatacenterRemoval(deployed, change, mayDelete),
    ...checkStoreRemoval(plan, deployed, change, mayDelete),
    ...storage,
    ...checkTlsChange(plan, deployed, change, deployedDatabaseTls),
    ...checkStoreRecreation(change),
    ...checkStoresCanRotatePasswords(plan, change, deployed),
    ...firstProblemPerPath(checkStoreDowngrades(plan, deployed)),
    ...firstProblemPerPath(checkStoreRestarts(change, deployed)),
    ...checkServiceContinuity(plan, deployed, change),
    ...checkVrrpTransition(plan, deployed, change),
    ...checkTwoStepRolloutPrerequisites(plan, deployed, change),
    ...checkReadPortReuse(plan, change),
    ...checkAddressConflicts(plan, deployed, change),
    ...checkFailedServers(change),
    ...checkDecommissionSupport(change),
    ...checkServerStopConflicts(change),
    ...firstProblemPerPath([...checkZoneChanges(change, cloud), ...checkZoneCapacity(change, cloud)]),
  ];
}

/** @param pendingCreates names of the cloud resources that the interrupted run was creating */
export function interruptedRunMessage(pendingCreates: readonly string[], stack: string): string {
  const more = pendingCreates.length > 5 ? ` and ${pendingCreates.length - 5} more` : "";
  return `A run of this stack was interrupted while creating ${pendingCreates.slice(0, 5).join(", ")}${more}. These resources may exist in the cloud without being in the state. Nothing was changed. Run: ha-cluster recover run --stack ${stack}`;
}
