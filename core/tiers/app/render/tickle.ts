import { renderSystemdSandbox } from "../../../base/confinement.ts";
import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";

export const TICKLE_SERVICE = "ha-cluster-tickle.service";

/** The unit that lets an application server's waiting clients notice a failover; see tickle-connections.pl. */
export function renderTickleUnit(vip?: string): ConfigFile {
  return file(
    `/etc/systemd/system/${TICKLE_SERVICE}`,
    `[Unit]
Description=Ends connections that a failed load balancer has left behind
StartLimitIntervalSec=0

[Service]
ExecStart=${SERVER_SCRIPTS_DIR}/tickle-connections.pl${vip === undefined ? "" : ` ${vip}`}
Restart=always
RestartSec=1
CapabilityBoundingSet=CAP_NET_RAW
${renderSystemdSandbox({ ProtectSystem: "strict" })}InaccessiblePaths=-/etc/ha-cluster/secrets

[Install]
WantedBy=multi-user.target
`,
  );
}

/** The unit for a server whose default gateway is the internal VIP. */
export const TICKLE_UNIT_FILE = renderTickleUnit();
