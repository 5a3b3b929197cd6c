import { createHash } from "node:crypto";
import type { z } from "zod";
import type { ResolvedServers } from "../../base/serverFields.ts";
import type { DebianLimit } from "../debianLimit.ts";
import type { storageSchema } from "./schema.ts";

/* Names, paths and ports of the shared storage tier. The scripts in node/ use the same values. */

/** The settings that the scripts on a storage server read, as KEY=VALUE lines. */
export const STORAGE_SETTINGS_FILE = "/etc/ha-cluster/storage";

/** Where the primary mounts the replicated file system. */
export const STORAGE_MOUNT_POINT = "/srv/storage";

/** The parent of the exported folders, one for each group of application servers. */
export const STORAGE_EXPORT_ROOT = `${STORAGE_MOUNT_POINT}/shared`;

/** The DRBD resource. `disk` is a link to the data node's volume or disk, which server/storage-volume.sh creates. */
export const DRBD_RESOURCE = { name: "shared", device: "/dev/drbd0", disk: "/dev/ha-cluster-data" };

export const STORAGE_PORTS = { corosync: 5405, drbd: 7789, nfs: 2049 };

/** crm-fence-peer.sh of drbd-utils 9.22 cannot parse the timestamps in Pacemaker 3's node states, and times out. */
export const STORAGE_DEBIAN_LIMIT: DebianLimit = {
  newest: 12,
  reason: "the storage cannot fail over, because DRBD's fence handler does not support Pacemaker 3",
};

/** Timers in seconds. */
export const STORAGE_TIMERS = {
  /** How long Corosync waits before it declares a server lost. */
  corosyncToken: 5,
  /** How soon the watchdog resets a server whose cluster software hangs. */
  watchdog: 10,
  /** How long Pacemaker waits for a lost server to reset itself. Must be at least twice the watchdog timeout. */
  fencing: 30,
  /** How long a read from the primary's volume may take. Longer than the 42 s after which DRBD drops a hung secondary. */
  volumeRead: 60,
  /** How long a server waits after booting before it joins the cluster. Longer than detecting and fencing its failure. */
  rejoinAfterBoot: 60,
  /** How long the NFS server keeps the locks of a silent client. */
  nfsLease: 15,
  /** How long clients may reclaim their locks after a failover. The period ends early once all clients have done so. */
  nfsGrace: 30,
};

/** The systemd services of the cluster stack. Pacemaker starts DRBD and NFS. */
export const STORAGE_SERVICES = ["corosync", "sbd", "pacemaker"];

/** Patterns for the packages that only `ha-cluster patch` may update, because an update restarts their daemons. */
export const STORAGE_HELD_PACKAGES = ["^corosync$", "^pacemaker", "^sbd$", "^drbd-utils$", "^nfs-", "^rpcbind$"];

/** The validated `storage` section of the stack file. */
export interface StorageSpec extends ResolvedServers<Omit<NonNullable<z.output<typeof storageSchema>>, "nfs">> {
  size: number;
  datacenters: string[];
  volumeZone?: Record<string, string>;
  disk?: Record<string, string>;
}

/** The disk of a data node that is a dedicated host. */
export interface DataDisk {
  /** A link in /dev/disk/by-id. */
  path: string;
  /** The UUID of the shared file system, by which a reinstalled host recognizes the cluster's data. */
  fileSystemUuid: string;
}

/** Derives the UUID from two settings that never change. It is stored on the disks, so the formula must not change. */
export function computeFileSystemUuid(clusterName: string, originalNetwork: string): string {
  const digest = createHash("sha256").update(`storage ${clusterName} ${originalNetwork}`).digest("hex");
  return digest.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, "$1-$2-$3-$4-$5");
}

/** The arguments of server/check-disk.sh and server/storage-volume.sh. The schema allows no path that needs quoting. */
export function formatDiskArguments({ path, fileSystemUuid }: DataDisk, size: number): string {
  return `${path} ${fileSystemUuid} ${size}`;
}
