import { renderSystemdSandbox } from "../../base/confinement.ts";
import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../base/file.ts";
import { type Daemon, NO_CONFIG_FILES_PATTERN } from "../daemon.ts";
import { HAPROXY_AGENT_PORT } from "./agent.ts";
import { PROXY_UNIT } from "./proxy/proxyFiles.ts";

const UNIT_NAME = "app-catch-up.service";
const SCRIPT = `${SERVER_SCRIPTS_DIR}/catch-up.sh`;

/** The service that follows a rollout which this server has missed. */
export const CATCH_UP_UNIT_FILE: ConfigFile = file(
  `/etc/systemd/system/${UNIT_NAME}`,
  `[Unit]
Description=Catches up with the group's release
After=network-online.target nftables.service
Wants=network-online.target
Before=app.service ${PROXY_UNIT}
ConditionPathExists=${SCRIPT}
StartLimitIntervalSec=0

[Service]
ExecStartPre=+${SCRIPT} start
ExecStart=${SCRIPT} watch ${HAPROXY_AGENT_PORT}
Restart=always
RestartSec=1
CapabilityBoundingSet=
${renderSystemdSandbox({ ProtectSystem: "strict" })}InaccessiblePaths=-/etc/ha-cluster/secrets

[Install]
WantedBy=multi-user.target
`,
);

export const CATCH_UP_DAEMON: Daemon = {
  unit: UNIT_NAME,
  runMode: "always",
  configPaths: NO_CONFIG_FILES_PATTERN,
  configLoadedAtStartOf: "main",
  requiresFile: CATCH_UP_UNIT_FILE.path,
};
