import type { AppServer } from "../../../plan/servers";
import { type ConfigFile, file } from "../../../base/file";
import { renderSystemdSandbox } from "../../../base/confinement";
import { APP_EXEC_SCRIPT, CURRENT_RELEASE_SYMLINK } from "../runtime";
import { quoteSystemdArgument } from "../../../base/shell";
import { hasBuildStep } from "../options";
import { getAppRuntime } from "../runtimes";

/**
 * Renders the systemd units of the application's background workers, such as queue consumers. They run in the release's
 * folder, and workers.sh starts them.
 */
export function renderWorkerUnits(node: AppServer): ConfigFile[] {
  const { environmentDirective = "" } = getAppRuntime(node);
  const wrapper = hasBuildStep(node) ? `${APP_EXEC_SCRIPT} ` : "";
  return node.workers.map(([name, command]) =>
    file(
      `/etc/systemd/system/app-worker-${name}.service`,
      `[Unit]
Description=Worker ${name} of the application
After=network-online.target
Wants=network-online.target
StartLimitIntervalSec=0

[Service]
User=www-data
Group=www-data
WorkingDirectory=${CURRENT_RELEASE_SYMLINK}
EnvironmentFile=/etc/ha-cluster/app.env
EnvironmentFile=/etc/ha-cluster/secrets/app.env
${environmentDirective}ExecStart=${wrapper}/bin/sh -c ${quoteSystemdArgument(command)}
Restart=always
RestartSec=2
${renderSystemdSandbox()}
[Install]
WantedBy=multi-user.target
`,
    ),
  );
}
