import * as openstack from "@pulumi/openstack";
import { keepProcessAlive, SshPool } from "../../clients/ssh/sshPool.ts";
import type { Problem } from "../../core/config/problems.ts";
import type { Change } from "../../core/diff/change.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { HostServer } from "../../core/plan/servers.ts";
import {
  checkHostCapacity,
  type HostCapacity,
  listHostsToMeasure,
} from "../../core/tiers/compact/diff/checkGuestChange.ts";
import { lookupOptions } from "../cloud/provider.ts";
import type { HostLogin } from "../hosts/dedicated/listHostLogins.ts";

/** Returns undefined if the host cannot be measured, which other checks and its first step report. */
type HostMeasurer = (host: HostServer) => Promise<HostCapacity | undefined>;

/** Refuses a change whose guests don't fit on their hosts. */
export async function checkGuestsFit(plan: Plan, change: Change, measure: HostMeasurer): Promise<Problem[]> {
  const problems = listHostsToMeasure(plan, change).map(async (host) => {
    const capacity = await measure(host);
    return capacity ? checkHostCapacity(plan, change, host, capacity) : [];
  });
  return (await Promise.all(problems)).flat();
}

/** What Debian's cloud image and a host's packages occupy, in GiB. */
const SYSTEM_DISK_GIB = 2;

export const measureCloudHost: HostMeasurer = async ({ flavor: name, bootVolume }) => {
  const flavor = await openstack.compute.getFlavor({ name }, lookupOptions).catch(() => undefined);
  const disk = bootVolume?.size ?? flavor?.disk;
  return flavor && disk ? { memory: flavor.ram!, disk, diskForGuests: disk - SYSTEM_DISK_GIB } : undefined;
};

/** Prints the memory, the size and free space of the guests' file system, and the size of each guest's disk, in KiB. */
const MEASURE_SCRIPT = `folder=/var/lib/ha-cluster-guests
[ -d $folder ] || folder=/var/lib
awk '$1 == "MemTotal:" { print $2 }' /proc/meminfo
df -k --output=size,avail $folder | sed 1d
du -k /var/lib/ha-cluster-guests/*.img 2>/dev/null | cut -f 1`;

export function measureOverSsh(logins: readonly HostLogin[]): HostMeasurer {
  return async ({ id }) => {
    using pool = new SshPool([]);
    const { connection } = logins.find((each) => each.id === id)!;
    const output = await keepProcessAlive(pool.run(connection, "sh -s", MEASURE_SCRIPT)).catch(() => undefined);
    if (output === undefined) return undefined;
    const [memory, size, ...usable] = output.trim().split(/\s+/).map(Number);
    return {
      memory: memory! / 2 ** 10,
      disk: size! / 2 ** 20,
      diskForGuests: usable.reduce((a, b) => a + b) / 2 ** 20,
    };
  };
}
