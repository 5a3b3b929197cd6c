import { hash } from "node:crypto";
import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import type { StoragePlan } from "../../../plan/servers.ts";
import { STORAGE_EXPORT_ROOT, STORAGE_MOUNT_POINT, STORAGE_TIMERS } from "../storage.ts";

/** Every NFS client acts as www-data, whose user and group IDs are 33 on all Debian systems. */
const EXPORT_OPTIONS = `rw,sync,no_subtree_check,all_squash,anonuid=33,anongid=33,mountpoint=${STORAGE_MOUNT_POINT}`;

const NFS_CONFIG = `[nfsd]
vers3=n
vers4.0=n
vers4.1=y
vers4.2=y
lease-time=${STORAGE_TIMERS.nfsLease}
grace-time=${STORAGE_TIMERS.nfsGrace}

[nfsdcld]
# The client records are replicated, so that clients can reclaim their locks after a failover.
storagedir=${STORAGE_MOUNT_POINT}/nfs
`;

const NFS_SERVER_DROP_IN = `[Unit]
Requires=nfsdcld.service

[Service]
ExecStartPre=
ExecStartPre=${SERVER_SCRIPTS_DIR}/storage-export.sh
# nfsd uses the host name as its server scope. Clients reclaim their locks only if the scope stays the same.
ExecStart=
ExecStart=/usr/bin/unshare --uts /bin/sh -c 'hostname storage && exec /usr/sbin/rpc.nfsd'
`;

const CLIENT_TRACKING_DROP_IN = `[Unit]
PartOf=nfs-server.service
AssertPathIsMountPoint=${STORAGE_MOUNT_POINT}
`;

/**
 * Renders the NFS server's configuration. nfs-server.service loads the exports before it starts nfsd, and removes them
 * after nfsd has stopped. Separate Pacemaker resources for the exports would let nfsd answer without them, which
 * clients report as stale file handles.
 */
export function renderNfsFiles({ exports }: StoragePlan): ConfigFile[] {
  const lines = exports.map(
    ({ name, clients }) =>
      `${STORAGE_EXPORT_ROOT}/${name} -fsid=${computeExportId(name)},${EXPORT_OPTIONS} ${clients.join(" ")}\n`,
  );
  return [
    file("/etc/exports.d/ha-cluster.exports", lines.join("")),
    file("/etc/nfs.conf.d/ha-cluster.conf", NFS_CONFIG),
    file("/etc/systemd/system/nfs-server.service.d/ha-cluster.conf", NFS_SERVER_DROP_IN),
    file("/etc/systemd/system/nfsdcld.service.d/ha-cluster.conf", CLIENT_TRACKING_DROP_IN),
  ];
}

/** Computes an export's `fsid`. The ID is part of every file handle, so changing it makes all mounts stale. */
function computeExportId(name: string): string {
  return hash("sha256", name).slice(0, 32);
}
