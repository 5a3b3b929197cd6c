import type { AppServer } from "../../../plan/servers.ts";
import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import { renderSystemdSandbox } from "../../../base/confinement.ts";
import { APP_EXEC_SCRIPT, CURRENT_RELEASE_SYMLINK } from "../runtime.ts";
import { quoteSystemdArgument } from "../../../base/shell.ts";
import { hasBuildStep } from "../options.ts";
import { getAppRuntime } from "../runtimes.ts";

const INSTALL_SECTION = `
[Install]
WantedBy=multi-user.target
`;

/**
 * Renders the systemd units of the application's background workers, such as queue consumers. They run in the release's
 * folder. workers.sh starts them, or elect-worker.sh if they are singletons.
 */
export function renderWorkerUnits(node: AppServer): ConfigFile[] {
  const { environmentDirective = "", runsImages, sandboxOverrides } = getAppRuntime(node);
  const wrapper = hasBuildStep(node) || runsImages ? `${APP_EXEC_SCRIPT} ` : "";
  return node.workers.map(([name, command]) => {
    const isSingleton = node.singletonWorkers?.includes(name);
    return file(
      `/etc/systemd/system/app-worker-${name}.service`,
      `[Unit]
Description=Worker ${name} of the application
After=network-online.target
Wants=network-online.target
StartLimitIntervalSec=0
${isSingleton ? renderElectionDependencies(name) : ""}
[Service]
User=www-data
Group=www-data
WorkingDirectory=${CURRENT_RELEASE_SYMLINK}
EnvironmentFile=/etc/ha-cluster/app.env
EnvironmentFile=/etc/ha-cluster/secrets/app.env
${environmentDirective}ExecStart=${wrapper}/bin/sh -c ${quoteSystemdArgument(command)}
Restart=always
RestartSec=2
${renderSystemdSandbox(sandboxOverrides)}${isSingleton ? "" : INSTALL_SECTION}`,
    );
  });
}

function renderElectionDependencies(name: string): string {
  return `BindsTo=app-election-${name}.service
After=app-election-${name}.service
ConditionPathExists=/run/app-jobs/worker_${name}/running
`;
}

/** Renders the units that elect the server of each singleton worker. */
export function renderWorkerElectionUnits({ singletonWorkers = [] }: AppServer): ConfigFile[] {
  return singletonWorkers.map((name) =>
    file(
      `/etc/systemd/system/app-election-${name}.service`,
      `[Unit]
Description=Election of worker ${name}
# At shutdown, the agent must report the worker until it has stopped.
After=network-online.target app-agent.service
StartLimitIntervalSec=0

[Service]
ExecStart=${SERVER_SCRIPTS_DIR}/elect-worker.sh ${name}
# If the script dies, keep its markers until the worker has stopped.
ExecStopPost=systemctl stop app-worker-${name}.service
TimeoutStopSec=200
RuntimeDirectory=app-jobs/worker_${name}
Restart=always
RestartSec=2
${INSTALL_SECTION}`,
    ),
  );
}
