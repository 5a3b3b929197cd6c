import { firstOfEach, type Problem } from "../config/problems";
import type { Secrets } from "../config/spec";
import type { Plan } from "../plan/plan";
import { type Change, type Cloud, type Intent, UNASKED } from "./change";
import { collisions } from "./checks/addresses";
import { departures } from "./checks/departures";
import { endpoints } from "./checks/endpoints";
import { hosts } from "./checks/hosts";
import { engine, internalNetwork, moves, names, runtimes, source, user } from "./checks/identity";
import { atOnce, unfinished, unprepared } from "./checks/machines";
import { databasePassword, hostKeys, newRoot, vrrpPassword } from "./checks/secrets";
import { incompleteStores, leavingStores, storeDowngrades, storePasswords, storeRestarts } from "./checks/stores";
import { tlsSteps } from "./checks/tls";
import { ownSettings, readersInPlaceOfWriter, transitions, unheard, unheardHosts } from "./checks/transitions";
import { checkZoneCapacity, strangers } from "./checks/zones";
import type { Deployed } from "./deployed";
import { rootSecret } from "./rootSecret";

/**
 * Returns the reasons to refuse a change, each with a hint on how to make it safely. Examples are replacing, moving or
 * deleting a running server without permission, and replacing all servers of a service at once. Has no side effects.
 */
export function checkDiff(
  plan: Plan,
  { mayDelete, tlsStands }: Pick<Intent, "mayDelete" | "tlsStands">,
  secrets: Secrets,
  deployed: Deployed,
  change: Change,
  cloud: Cloud = UNASKED,
): Problem[] {
  if (plan.source === "existing") {
    if (!change.first) return [source(deployed)];
    return [
      ...hosts(plan, deployed),
      ...unheardHosts(plan, deployed),
      ...vrrpPassword(plan, secrets, deployed, change),
    ];
  }
  if (change.first) return newRoot(plan, secrets, deployed);
  const network = internalNetwork(plan, deployed);
  const root = rootSecret(plan, secrets, deployed, change);
  return [
    ...names(plan, deployed),
    ...network,
    ...(network.length > 0 ? [] : moves(change)),
    ...runtimes(change, deployed),
    ...engine(plan, deployed),
    ...user(plan, deployed, change),
    ...(root.length > 0
      ? root
      : [...databasePassword(change), ...hostKeys(change, plan), ...vrrpPassword(plan, secrets, deployed, change)]),
    ...departures(deployed, change, mayDelete),
    ...leavingStores(plan, deployed, change, mayDelete),
    ...tlsSteps(plan, deployed, change, tlsStands),
    ...storePasswords(change),
    ...incompleteStores(plan, change, deployed),
    ...firstOfEach(storeDowngrades(plan, deployed)),
    ...firstOfEach(storeRestarts(change, deployed)),
    ...endpoints(plan, deployed, change),
    ...unheard(plan, deployed, change),
    ...transitions(plan, deployed, change),
    ...readersInPlaceOfWriter(plan, change),
    ...firstOfEach(ownSettings(deployed, change)),
    ...collisions(plan, deployed, change),
    ...unfinished(change),
    ...unprepared(change),
    ...atOnce(change),
    ...firstOfEach([...strangers(change, cloud), ...checkZoneCapacity(change, cloud)]),
  ];
}

/** @param pendingCreates names of the cloud resources that the interrupted run was creating */
export function interruptedRunMessage(pendingCreates: readonly string[], stack: string): string {
  const more = pendingCreates.length > 5 ? ` and ${pendingCreates.length - 5} more` : "";
  return `A run of this stack was interrupted while creating ${pendingCreates.slice(0, 5).join(", ")}${more}. These resources may exist in the cloud without being in the state. Nothing was changed. Run: ha-cluster recover run --stack ${stack}`;
}
