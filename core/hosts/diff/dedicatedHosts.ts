import type { Problem } from "../../config/problems.ts";
import { formatKeyPath, formatNameList } from "../../config/schema/messages.ts";
import { type DedicatedHostsPlan, listMachines } from "../../plan/plan.ts";
import type { Change } from "../../diff/change.ts";

type HostChange = Pick<Change, "kept" | "unfinished" | "protectedServers">;

export interface InstalledHostKey {
  /** Identifies the installation that this run configures. Undefined if the stack file has none for a new host. */
  fingerprint: string | undefined;
  /** Whether ha-cluster has yet to install its scripts there. The host may then still present that key. */
  isUntouched: boolean;
}

/** A host that has been in service keeps its recorded fingerprint, unless `ha-cluster replace` names it. */
export function getInstalledHostKey(
  { hostKeys }: DedicatedHostsPlan,
  change: HostChange,
  id: string,
): InstalledHostKey {
  const current = [...change.kept, ...change.unfinished].find(({ planned }) => planned.id === id)?.current;
  const fingerprint = change.protectedServers.includes(id) ? current!.machine : (hostKeys[id] ?? current?.machine);
  return {
    fingerprint,
    isUntouched: !current || fingerprint !== current.machine || current.isHostKeyUnconfirmed === true,
  };
}

/** A data node that has been in service keeps its disk too, unless `ha-cluster replace` names it. */
export function findDiskInService({ kept, protectedServers }: HostChange, id: string): string | undefined {
  return protectedServers.includes(id) ? kept.find(({ planned }) => planned.id === id)?.current.disk : undefined;
}

export function configKeyForHostKey(id: string): string {
  return formatKeyPath(["machines", "hostKeys", id]);
}

export function checkHostKeysRecorded(plan: DedicatedHostsPlan, change: HostChange): Problem[] {
  const missing = listMachines(plan).filter(
    ({ id }) => getInstalledHostKey(plan, change, id).fingerprint === undefined,
  );
  if (missing.length === 0) return [];
  return [
    {
      path: "machines.hostKeys",
      cause: `has no fingerprint for ${formatNameList(missing.map(({ id }) => id))}`,
      hint: "install the hosts that `ha-cluster hosts list` shows, then run `ha-cluster hosts trust`",
    },
  ];
}

/** Finds the hosts in service that have a new fingerprint in the stack file, and that this run does not replace. */
export function checkHostKeysUnchanged(
  { hostKeys }: DedicatedHostsPlan,
  { kept, protectedServers }: HostChange,
): Problem[] {
  return kept
    .map(({ current }) => current)
    .filter(({ id, machine }) => protectedServers.includes(id) && (hostKeys[id] ?? machine) !== machine)
    .map(({ id, hostname, machine }) => ({
      path: configKeyForHostKey(id),
      cause: `was changed, which means that ${hostname} was reinstalled and has lost its data`,
      hint: `run \`ha-cluster replace ${id}\`, which first checks that the other servers can restore it. If it was not reinstalled, set the key back to ${machine}`,
    }));
}

export function warnUnusedHostKeys(plan: DedicatedHostsPlan): Problem[] {
  const ids = listMachines(plan).map(({ id }) => id);
  return Object.keys(plan.hostKeys)
    .filter((id) => !ids.includes(id))
    .map((id) => ({
      path: configKeyForHostKey(id),
      cause: "is not the ID of a host of this cluster",
      hint: "remove it",
    }));
}
