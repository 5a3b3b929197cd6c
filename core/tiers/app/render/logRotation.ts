import { renderSystemdSandbox } from "../../../base/confinement.ts";
import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import { sortUnique } from "../../../base/collections.ts";
import { type AppOptions, normalizeReleasePath } from "../options.ts";

const TIMER = `[Unit]
Description=Schedule for rotating the application's log files

[Timer]
OnActiveSec=15min
OnUnitInactiveSec=15min

[Install]
WantedBy=timers.target
`;

/** Renders the units that rotate the logs in the group's `writable` folders; see rotate-app-logs.sh. */
export function renderLogRotationFiles({ writable = [], rotateLogs = true }: AppOptions): ConfigFile[] {
  if (writable.length === 0 || !rotateLogs) return [];
  const service = `[Unit]
Description=Rotate the application's log files

[Service]
Type=oneshot
User=www-data
ExecStart=${SERVER_SCRIPTS_DIR}/rotate-app-logs.sh ${sortUnique(writable.map(normalizeReleasePath)).join(" ")}
LogLevelMax=notice
SyslogLevel=notice
${renderSystemdSandbox()}`;
  return [file("/etc/systemd/system/app-logs.service", service), file("/etc/systemd/system/app-logs.timer", TIMER)];
}
