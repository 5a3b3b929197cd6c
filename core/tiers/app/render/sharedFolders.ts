import { posix } from "node:path";
import { type ConfigFile, file } from "../../../base/file.ts";
import type { AppServer } from "../../../plan/servers.ts";
import { STORAGE_EXPORT_ROOT } from "../../storage/storage.ts";
import { listAppUnitPaths } from "./environment.ts";

/** The list of shared folders, one per line, which shared-folders.sh reads. Changing it restarts the application. */
export const SHARED_FOLDERS_FILE = "/etc/ha-cluster/shared-folders";

/** Where an application server mounts its group's NFS export. Releases contain symlinks into this folder. */
export const SHARED_MOUNT_POINT = "/srv/app_shared";

/** systemd requires a mount unit to be named after its mount point. */
const UNIT_NAME = SHARED_MOUNT_POINT.slice(1).replaceAll("/", "-");

export const SHARED_MOUNT_UNIT_FILE = `/etc/systemd/system/${UNIT_NAME}.mount`;

/** Exists only with `storage.nfs`. Tells shared-folders.sh which folder to create on which export. */
export const NFS_EXPORT_FILE = "/etc/ha-cluster/nfs-export";

/** What holds the shared folders: the cluster's own storage, or the operator's export. */
interface SharedFolderSource {
  storage?: { vip: string };
  nfsExport?: string;
}

/** The NFS path that a server mounts. Each group has its own folder. */
export function sharedMountSourceOf({ serversNamed }: AppServer, { storage, nfsExport }: SharedFolderSource): string {
  return posix.join(nfsExport ?? `${storage!.vip}:${STORAGE_EXPORT_ROOT}`, serversNamed);
}

/** Renders the list of shared folders and the systemd units that mount them. Empty if the group shares no folder. */
export function renderSharedFolderFiles(node: AppServer, source: SharedFolderSource): ConfigFile[] {
  const { storage, nfsExport } = source;
  if (!node.shared?.length || (!storage && nfsExport === undefined)) return [];
  // A guest gets the mount from its host.
  const units = [
    file(SHARED_MOUNT_UNIT_FILE, renderMountUnit(node, source)),
    file(`/etc/systemd/system/${UNIT_NAME}.timer`, RETRY_TIMER),
  ];
  return [
    file(SHARED_FOLDERS_FILE, node.shared.map((folder) => `${folder}\n`).join("")),
    ...(node.guest ? [] : units),
    ...(nfsExport === undefined ? [] : [file(NFS_EXPORT_FILE, `EXPORT=${nfsExport}\nFOLDER=${node.serversNamed}\n`)]),
  ];
}

function renderMountUnit(node: AppServer, source: SharedFolderSource): string {
  // Many NFS appliances stop at version 4.1, so the client negotiates.
  const version = source.nfsExport === undefined ? "vers=4.2," : "";
  const appUnits = listAppUnitPaths(node).map((path) => posix.basename(path));
  return `[Unit]
Description=Shared folders of the application
# At boot, the application waits for one mount attempt, and starts even if that attempt fails.
Before=${appUnits.join(" ")}
StartLimitIntervalSec=0

[Mount]
What=${sharedMountSourceOf(node, source)}
Where=${SHARED_MOUNT_POINT}
Type=nfs4
# lookupcache=positive makes a file that another server has just created visible immediately.
# timeo=50 (5 s) makes the client reconnect soon after a failover.
Options=${version}hard,timeo=50,lookupcache=positive,nosuid,nodev,nofail
TimeoutSec=30

[Install]
WantedBy=multi-user.target
`;
}

/** systemd does not retry a failed mount by itself. */
const RETRY_TIMER = `[Unit]
Description=Retry mounting the shared folders of the application

[Timer]
Unit=${UNIT_NAME}.mount
OnActiveSec=5
OnUnitInactiveSec=5
AccuracySec=1

[Install]
WantedBy=timers.target
`;
