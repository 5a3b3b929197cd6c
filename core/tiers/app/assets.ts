import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../base/file.ts";
import { sortUnique } from "../../base/collections.ts";
import { type AppOptions, normalizeReleasePath } from "./options.ts";

/** Lists the folders whose files stay available across releases; see bridge-assets.py. */
function listAssetFolders(group: AppOptions): string[] {
  return sortUnique((group.assets ?? Object.values(group.static ?? {})).map(normalizeReleasePath));
}

const EXPIRY_SERVICE = `[Unit]
Description=Delete the expired assets of other releases

[Service]
Type=oneshot
ExecStart=/usr/bin/python3 ${SERVER_SCRIPTS_DIR}/bridge-assets.py expire
LogLevelMax=notice
SyslogLevel=notice
`;

const EXPIRY_TIMER = `[Unit]
Description=Schedule for deleting expired assets

[Timer]
OnActiveSec=1h
OnUnitInactiveSec=1h

[Install]
WantedBy=timers.target
`;

export function renderAssetFiles(group: AppOptions): ConfigFile[] {
  const folders = listAssetFolders(group);
  if (folders.length === 0) return [];
  return [
    file("/etc/ha-cluster/asset-folders", `${folders.join("\n")}\n`),
    file("/etc/systemd/system/app-assets.service", EXPIRY_SERVICE),
    file("/etc/systemd/system/app-assets.timer", EXPIRY_TIMER),
    file("/etc/systemd/system/app-release@.service.d/assets.conf", "[Service]\nReadWritePaths=-/srv/app/releases\n"),
  ];
}
