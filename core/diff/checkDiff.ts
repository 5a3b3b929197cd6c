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
 * Why a change must not be made: a server that runs would be replaced, moved, or deleted with data, and nobody said so; or
 * everything behind a name would be new at once. Each with the way that gets there. Pure.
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

/** @param begun what the cloud was asked to create when a run was cut, and the state doesn't know whether it has */
export function interruptedRunMessage(begun: readonly string[], stack: string): string {
  const more = begun.length > 5 ? ` and ${begun.length - 5} more` : "";
  return `a run of this stack was cut while the cloud made ${begun.slice(0, 5).join(", ")}${more}: it may have them, and the state doesn't know. Nothing was changed. First: npm run recover -- run --stack ${stack}`;
}
