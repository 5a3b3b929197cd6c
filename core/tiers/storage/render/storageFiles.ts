import { type ConfigFile, file, secretFile } from "../../../base/file.ts";
import type { Plan } from "../../../plan/plan.ts";
import type { PlannedStorageServer, StoragePlan, StorageServer } from "../../../plan/servers.ts";
import type { BackupSecrets } from "../../backup/backup.ts";
import { renderMountedFoldersFile } from "../../backup/mountedFolders.ts";
import { STORAGE_BACKUP_NAME } from "../../backup/proxy.ts";
import { renderBackupClientFiles, renderBackupClientSecretFiles } from "../../backup/render/proxy.ts";
import { STORAGE_SETTINGS_FILE, STORAGE_HELD_PACKAGES, STORAGE_SERVICES } from "../storage.ts";
import { renderCorosyncConfig, SBD_FILES } from "./corosync.ts";
import { renderDrbdConfig } from "./drbd.ts";
import { renderNfsFiles } from "./nfs.ts";
import { renderPacemakerConfig } from "./pacemaker.ts";
import { renderSystemFiles } from "../../../push/render/system.ts";

/** Renders the cluster configuration of a storage server and, on a data node, the DRBD, NFS and backup files. */
export function renderStorageServerFiles(plan: Plan, node: StorageServer): ConfigFile[] {
  const storage = plan.storage!;
  return [
    file(STORAGE_SETTINGS_FILE, renderScriptSettings(storage, node)),
    file("/etc/corosync/corosync.conf", renderCorosyncConfig(storage)),
    file("/etc/ha-cluster/cib.xml", renderPacemakerConfig(storage)),
    ...SBD_FILES,
    ...(node.volume ? [file("/etc/drbd.conf", renderDrbdConfig(storage)), ...renderNfsFiles(storage)] : []),
    ...(takesBackups(plan, node)
      ? [
          ...renderBackupClientFiles(plan.database!, STORAGE_BACKUP_NAME),
          renderMountedFoldersFile(storage.exports, plan.appServers),
        ]
      : []),
  ];
}

export function renderStorageSecretFiles(
  plan: Plan,
  node: StorageServer,
  corosyncKey: string,
  backupSecrets?: BackupSecrets,
): ConfigFile[] {
  return [
    secretFile("/etc/corosync/authkey", `${corosyncKey}\n`),
    ...(takesBackups(plan, node) && backupSecrets
      ? renderBackupClientSecretFiles(backupSecrets, STORAGE_BACKUP_NAME)
      : []),
  ];
}

function takesBackups({ storage }: Plan, { volume }: StorageServer): boolean {
  return storage!.backup && volume !== undefined;
}

function renderScriptSettings({ servers, vip, exports }: StoragePlan, node: StorageServer): string {
  const dataNodes = servers.filter(({ volume }) => volume);
  const uuid = node.volume?.disk?.fileSystemUuid;
  return `NODE=${node.hostname}
DATA_NODES="${dataNodes.map(({ hostname }) => hostname).join(" ")}"
QUORUM_NODE=${servers.find(({ volume }) => !volume)!.hostname}
BOOTSTRAP_NODE=${servers.find(({ isBootstrapNode }) => isBootstrapNode)!.hostname}
VIP=${vip}
SIZE=${dataNodes[0]!.volume!.size}
EXPORTS="${exports.map(({ name }) => name).join(" ")}"
${uuid === undefined ? "" : `UUID=${uuid}\n`}`;
}

export function renderStorageSystemFiles(plan: Plan, node: PlannedStorageServer): ConfigFile[] {
  const services = [...STORAGE_SERVICES, "nfs.*", "rpc.*"];
  return renderSystemFiles(plan, node, { heldPackages: STORAGE_HELD_PACKAGES, services });
}
