import { type ConfigFile, file } from "../../base/file.ts";

/** Lists the NFS exports and their shared folders. A restore empties these folders, but never deletes them. */
export function renderMountedFoldersFile(
  exports: readonly { name: string; clients: string[] }[],
  appServers: readonly { internal: string; shared?: string[] }[],
): ConfigFile {
  const folders = exports.flatMap(({ name, clients }) => {
    const shared = appServers.find(({ internal }) => clients.includes(internal))?.shared ?? [];
    return [name, ...shared.map((path) => `${name}/${path}`)];
  });
  return file("/etc/ha-cluster/storage-folders", folders.map((folder) => `${folder}\n`).join(""));
}
