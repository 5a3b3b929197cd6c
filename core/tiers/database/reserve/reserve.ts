import { renderSystemdSandbox } from "../../../base/confinement.ts";
import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import { type Daemon, NO_CONFIG_FILES_PATTERN } from "../../daemon.ts";
import type { DatabaseCluster } from "../cluster.ts";
import type { DatabaseEngine } from "../engine.ts";

const UNIT_NAME = "ha-cluster-reserve.service";
const UNIT_PATH = `/etc/systemd/system/${UNIT_NAME}`;

export const DISK_RESERVE_DAEMON: Daemon = {
  unit: UNIT_NAME,
  runMode: "always",
  configPaths: NO_CONFIG_FILES_PATTERN,
  configLoadedAtStartOf: "main",
  requiresFile: UNIT_PATH,
};

/** Renders the unit of server/reserve-watch.pl. Changing it restarts only that script. */
export function renderDiskReserveUnit(
  { engine, nodes, diskReserve }: DatabaseCluster,
  { dataFolder, services }: DatabaseEngine,
  id: string,
): ConfigFile {
  const script = `${SERVER_SCRIPTS_DIR}/reserve-watch.pl`;
  const peers = nodes.filter((node) => node.id !== id).map(({ address }) => address);
  return file(
    UNIT_PATH,
    `[Unit]
Description=Stops database writes before the disk is full
ConditionPathExists=${script}
RequiresMountsFor=${dataFolder}
StartLimitIntervalSec=0

[Service]
Environment=ENGINE=${engine} SERVICE=${services[0]!} FOLDER=${dataFolder} PEERS=${peers.join()}${diskReserve === undefined ? "" : ` RESERVE=${diskReserve}`}
ExecStart=${script}
RuntimeDirectory=ha-cluster-reserve
RuntimeDirectoryPreserve=yes
# It has to outrun the fastest writer.
Nice=-10
CPUWeight=1000
Restart=always
RestartSec=1
${renderSystemdSandbox({ PrivateTmp: undefined })}
[Install]
WantedBy=multi-user.target
`,
  );
}
