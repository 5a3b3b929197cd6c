import { renderSystemdSandbox } from "../../base/confinement.ts";
import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../base/file.ts";
import { type Daemon, NO_CONFIG_FILES_PATTERN } from "../daemon.ts";

// The HAProxy agent check, through which a server asks all load balancers to drain it before its application stops. An
// agent that does not answer leaves the server's state unchanged.

/**
 * The port of the HAProxy agent check on the internal network. It is below 1024, so no application can answer on it;
 * see also container-ports.sh.
 */
export const HAPROXY_AGENT_PORT = 920;

const AGENT_UNIT_NAME = "app-agent.service";

export const HAPROXY_AGENT_UNIT_FILE: ConfigFile = file(
  `/etc/systemd/system/${AGENT_UNIT_NAME}`,
  `[Unit]
Description=Tells load balancers when to drain this server
After=network-online.target
Wants=network-online.target
ConditionPathExists=${SERVER_SCRIPTS_DIR}/app-agent.pl
StartLimitIntervalSec=0

[Service]
EnvironmentFile=/etc/ha-cluster/app.env
ExecStart=${SERVER_SCRIPTS_DIR}/app-agent.pl \${LISTEN_ADDRESS} ${HAPROXY_AGENT_PORT}
Restart=always
RestartSec=1
CapabilityBoundingSet=CAP_NET_BIND_SERVICE
${renderSystemdSandbox({ ProtectSystem: "strict" })}InaccessiblePaths=-/etc/ha-cluster/secrets

[Install]
WantedBy=multi-user.target
`,
);

export const HAPROXY_AGENT_DAEMON: Daemon = {
  unit: AGENT_UNIT_NAME,
  runMode: "always",
  configPaths: NO_CONFIG_FILES_PATTERN,
  configLoadedAtStartOf: "main",
  requiresFile: HAPROXY_AGENT_UNIT_FILE.path,
};
