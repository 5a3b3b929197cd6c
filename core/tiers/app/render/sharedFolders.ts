import { posix } from "node:path";
import { type ConfigFile, file } from "../../../base/file";
import type { AppServer } from "../../../plan/servers";
import { STORAGE_EXPORT_ROOT } from "../../storage/storage";
import { listAppUnitPaths } from "./environment";

/** The list of shared folders, one per line, which shared-folders.sh reads. Changing it restarts the application. */
export const SHARED_FOLDERS_FILE = "/etc/ha-cluster/shared-folders";

/** Where an application server mounts its group's NFS export. Releases contain symlinks into this folder. */
export const SHARED_MOUNT_POINT = "/srv/app_shared";

/** systemd requires a mount unit to be named after its mount point. */
const UNIT_NAME = SHARED_MOUNT_POINT.slice(1).replaceAll("/", "-");

/** Renders the list of shared folders and the systemd units that mount them. Empty if the group shares no folder. */
export function renderSharedFolderFiles(node: AppServer, vip: string): ConfigFile[] {
  if (!node.shared?.length) return [];
  return [
    file(SHARED_FOLDERS_FILE, node.shared.map((folder) => `${folder}\n`).join("")),
    file(`/etc/systemd/system/${UNIT_NAME}.mount`, renderMountUnit(node, vip)),
    file(`/etc/systemd/system/${UNIT_NAME}.timer`, RETRY_TIMER),
  ];
}

function renderMountUnit(node: AppServer, vip: string): string {
  const appUnits = listAppUnitPaths(node).map((path) => posix.basename(path));
  return `[Unit]
Description=Shared folders of the application
# At boot, the application waits for one mount attempt, and starts even if that attempt fails.
Before=${appUnits.join(" ")}
StartLimitIntervalSec=0

[Mount]
What=${vip}:${STORAGE_EXPORT_ROOT}/${node.serversNamed}
Where=${SHARED_MOUNT_POINT}
Type=nfs4
# lookupcache=positive makes a file that another server has just created visible immediately.
# timeo=50 (5 s) makes the client reconnect soon after a failover.
Options=vers=4.2,hard,timeo=50,lookupcache=positive,nosuid,nodev,nofail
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
