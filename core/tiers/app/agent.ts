import { renderSandbox } from "../../base/confinement";
import { type ConfigFile, file, SCRIPTS } from "../../base/file";
import { type Daemon, READS_NO_FILES } from "../daemon";

// The HAProxy agent check, through which a server asks all load balancers to drain it before its application stops. An
// agent that does not answer leaves the server's state unchanged.

/**
 * The port of the HAProxy agent check on the internal network. It is below 1024, so no application can listen on it.
 */
export const AGENT_PORT = 920;

const UNIT = "app-agent.service";

export const AGENT_UNIT: ConfigFile = file(
  `/etc/systemd/system/${UNIT}`,
  `[Unit]
Description=Tells load balancers when to drain this server
After=network-online.target
Wants=network-online.target
ConditionPathExists=${SCRIPTS}/app-agent.pl
StartLimitIntervalSec=0

[Service]
EnvironmentFile=/etc/ha-cluster/app.env
ExecStart=${SCRIPTS}/app-agent.pl \${LISTEN_ADDRESS} ${AGENT_PORT}
Restart=always
RestartSec=1
CapabilityBoundingSet=CAP_NET_BIND_SERVICE
${renderSandbox({ ProtectSystem: "strict" })}InaccessiblePaths=-/etc/ha-cluster/secrets

[Install]
WantedBy=multi-user.target
`,
);

export const AGENT_DAEMON: Daemon = {
  unit: UNIT,
  runs: "always",
  configPaths: READS_NO_FILES,
  since: "main",
  requiresFile: AGENT_UNIT.path,
};
