import { firstProblemPerPath, type Problem } from "../config/problems.ts";
import type { Secrets } from "../config/spec.ts";
import type { Plan } from "../plan/plan.ts";
import { type Change, type CloudFacts, type OperatorOverrides, NO_CLOUD_FACTS } from "./change.ts";
import { checkAddressConflicts } from "../tiers/balancer/diff/checkAddressConflicts.ts";
import { checkDatacenterRemoval } from "./checks/departures.ts";
import { checkServiceContinuity } from "../tiers/balancer/diff/checkServiceContinuity.ts";
import { checkFirstIpv6Ports, checkHostChanges, checkOwnConfigUnchanged } from "../hosts/diff/checkHosts.ts";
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
} from "./checks/identity.ts";
import { checkServerStopConflicts, checkFailedServers, checkDecommissionSupport } from "./checks/machines.ts";
import { checkPasswordVersionCount, checkHostKeyRotation, checkNewRootSecret } from "./checks/secrets.ts";
import { checkVrrpPasswordRotation } from "../tiers/balancer/diff/vrrpChanges.ts";
import {
  checkStoresCanRotatePasswords,
  checkStoreRemoval,
  checkStoreVersions,
  checkStoreRecreation,
  checkStoreRestarts,
} from "../tiers/store/diff/storeChanges.ts";
import { checkTlsChange } from "../tiers/database/diff/tls.ts";
import { checkTwoStepRolloutPrerequisites } from "./checks/transitions.ts";
import { checkReadPortReuse } from "./checks/transitions.ts";
import { checkVrrpTransition, checkVrrpChangeOnHosts } from "../tiers/balancer/diff/vrrpChanges.ts";
import { checkZoneCapacity, checkZoneChanges } from "./checks/zones.ts";
import type { Deployed } from "../state/deployed.ts";
import { checkDatabaseSwitches } from "../tiers/database/diff/groupDatabases.ts";
import { checkRootSecret } from "./rootSecret.ts";
import { checkStorageChange } from "../tiers/storage/diff/checkStorageChange.ts";
import { checkGuestChange, checkLayoutUnchanged } from "../tiers/compact/diff/checkGuestChange.ts";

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
  const source = [...checkMachineSourceUnchanged(plan, deployed), ...checkLayoutUnchanged(plan, deployed)];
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
    ...firstProblemPerPath(checkStoreVersions(plan, deployed)),
    ...firstProblemPerPath(checkStoreRestarts(change, deployed)),
    ...checkServiceContinuity(plan, deployed, change),
    ...checkVrrpTransition(plan, deployed, change),
    ...checkTwoStepRolloutPrerequisites(plan, deployed, change),
    ...checkReadPortReuse(plan, change),
    ...checkAddressConflicts(plan, deployed, change),
    ...firstProblemPerPath([...checkGuestChange(plan, deployed, change)]),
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
