import type { Problem } from "../../../config/problems.ts";
import type { Change } from "../../../diff/change.ts";
import { configKeyForFlavor } from "../../../diff/checks/machines.ts";
import { removesOldKeys } from "../../../diff/logins.ts";
import { listServers, type Plan } from "../../../plan/plan.ts";
import type { GuestSize, HostServer } from "../../../plan/servers.ts";
import type { Deployed } from "../../../state/deployed.ts";
import { formatGuestSize } from "../plan/hosts.ts";

/** Refuses another layout. Pulumi would delete every server, and create it again elsewhere. */
export function checkLayoutUnchanged({ hosts }: Plan, { servers }: Deployed): Problem[] {
  const isCompact = servers.some(({ role, guest }) => role === "host" || guest);
  if (servers.length === 0 || isCompact === (hosts !== undefined)) return [];
  return [
    {
      path: "machines.compact",
      cause: `cannot be ${isCompact ? "removed from" : "added to"} a deployed cluster, whose servers would be deleted with their data`,
      hint: "undo this change. To switch the layout, create a new stack and import the data",
    },
  ];
}

/** Refuses the changes that guests cannot make. */
export function* checkGuestChange(plan: Plan, { configs }: Deployed, change: Change): Generator<Problem> {
  if (!plan.hosts) return;
  for (const { planned, current } of [...change.kept, ...change.unfinished])
    if (change.protectedServers.includes(planned.id) && (planned.guest?.disk ?? 0) < (current.guest?.size.disk ?? 0))
      yield {
        path: `${configKeyForFlavor(planned)}.disk`,
        cause: `is ${planned.guest!.disk} GiB, but the disk of ${planned.id} has ${current.guest!.size.disk} GiB, and cannot shrink`,
        hint: `set it to ${current.guest!.size.disk} or more`,
      };
  const vips = plan.loadBalancers.flatMap(({ id }) => configs[id]?.databaseListener?.address ?? []);
  if (vips.some((each) => each !== plan.internal.vip))
    yield {
      path: "internal.vip",
      cause: "cannot be changed with `machines.compact`",
      hint: `set it back to ${vips[0]!}`,
    };
  // Pulumi deletes a guest last, with the login that the state has for its host.
  if (change.leaving.length > 0 && removesOldKeys(change))
    yield {
      path: "secretVersions",
      cause: `rotates SSH keys in the same run that deletes ${change.leaving[0]!.id}`,
      hint: "use two runs, one for each change",
    };
}

/** What a host keeps for itself. The disk's reserve holds the guests' image, and stays below the alert for a full disk. */
const HOST_RESERVE = { memory: 768, disk: 2, diskRatio: 0.1 };

/** A host's memory in MiB, and its disk in GiB: the whole size, and what is free or belongs to guests. */
export interface HostCapacity extends GuestSize {
  diskForGuests: number;
}

/** Lists the hosts on which this run needs more memory or disk, or that it replaces or resizes. */
export function listHostsToMeasure({ hosts = [] }: Plan, change: Change): HostServer[] {
  const isChanging = ({ id, datacenter }: HostServer): boolean =>
    !change.protectedServers.includes(id) ||
    [...change.created, ...[...change.resized, ...change.unfinished].map(({ planned }) => planned)].some(
      (each) => each.datacenter === datacenter,
    );
  return hosts.filter(isChanging);
}

/** Refuses guests that don't fit on their host. A guest that is being removed stays until the end of the run. */
export function checkHostCapacity(
  plan: Plan,
  { leaving }: Change,
  host: HostServer,
  capacity: HostCapacity,
): Problem[] {
  const guests = listServers(plan).filter(({ guest, datacenter }) => guest && datacenter === host.datacenter);
  const departing = leaving.flatMap(({ guest }) => (guest?.host === host.id ? guest.size : []));
  const sizes = [...guests.map(({ guest }) => guest!), ...departing];
  const sum = (key: keyof GuestSize): number => sizes.reduce((total, size) => total + size[key], 0);
  const room = {
    memory: Math.floor(capacity.memory - HOST_RESERVE.memory),
    disk: Math.floor(capacity.diskForGuests - HOST_RESERVE.disk - HOST_RESERVE.diskRatio * capacity.disk),
  };
  const short = (["memory", "disk"] as const).filter((key) => sum(key) > room[key]);
  if (short.length === 0) return [];
  const largest = guests.reduce((a, b) => (b.guest![short[0]!] > a.guest![short[0]!] ? b : a));
  const larger =
    host.flavor === undefined ? "give the host more" : "choose a larger `machines.compact.flavor` or `bootVolume`";
  return [
    {
      path: `(${host.id})`,
      cause: `has room for ${formatGuestSize(room)}, but its ${sizes.length} servers need ${formatGuestSize({ memory: sum("memory"), disk: sum("disk") })}`,
      hint: `${larger}, use fewer servers there, or lower their \`guest.${short[0]!}\`. The largest is \`${configKeyForFlavor(largest)}\`${departing.length > 0 ? ". Servers that this run removes still count, so remove them in a run of their own" : ""}`,
    },
  ];
}
