import { renderSystemdSandbox } from "../../base/confinement.ts";
import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../base/file.ts";
import { type Daemon, NO_CONFIG_FILES_PATTERN } from "../daemon.ts";

/*
 * An elected writer keeps its role for as long as its peers can reach it, even if no client can. Each server therefore
 * monitors its path to the load balancer that holds the internal VIP, and a writer that is the only one without such a
 * path steps down. See docs/databases.md.
 *
 * If every server accepts clients, the servers monitor each other instead. The daemon must wait for a peer that may be in
 * a garbage collection pause, but a kernel that answers no ping is known to be unreachable.
 */

const CONNECTIVITY_MONITOR_UNIT_NAME = "ha-cluster-elected.service";
const MONITOR_UNIT_PATH = `/etc/systemd/system/${CONNECTIVITY_MONITOR_UNIT_NAME}`;

export const CONNECTIVITY_MONITOR: Daemon = {
  unit: CONNECTIVITY_MONITOR_UNIT_NAME,
  runMode: "always",
  configPaths: NO_CONFIG_FILES_PATTERN,
  configLoadedAtStartOf: "main",
  requiresFile: MONITOR_UNIT_PATH,
};

const DISK_MONITOR_UNIT_NAME = "ha-cluster-disk-monitor.service";

export const DISK_MONITOR: Daemon = {
  unit: DISK_MONITOR_UNIT_NAME,
  runMode: "always",
  configPaths: NO_CONFIG_FILES_PATTERN,
  configLoadedAtStartOf: "main",
  requiresFile: `/etc/systemd/system/${DISK_MONITOR_UNIT_NAME}`,
};

/**
 * The settings of the service that detects lost connectivity on a database or data store server with pings. All
 * addresses are on the internal network.
 */
export type ConnectivityMonitorSettings = {
  /** The addresses of the other servers that can be elected as the writer. */
  peers: readonly string[];
  /** How long pings must go unanswered before the monitor demotes the writer or closes connections to a dead peer. */
  seconds: number;
} & (
  { action: "yield"; role: string; vip: string; balancers: readonly string[] } | { action: "hang up"; port: number }
);

/** Renders the connectivity monitor's systemd unit. Changing the unit restarts only the monitor. */
export function renderConnectivityMonitorUnit(monitor: ConnectivityMonitorSettings): ConfigFile {
  const { description, command, variables, capability } =
    monitor.action === "yield"
      ? {
          description: "Has a writer hand over that clients can't reach",
          command: [`${SERVER_SCRIPTS_DIR}/elected-watch.pl`, `${SERVER_SCRIPTS_DIR}/elected-yield.sh`, monitor.role],
          variables: `VIP=${monitor.vip} BALANCERS=${monitor.balancers.toSorted().join()}`,
          capability: "CAP_DAC_READ_SEARCH",
        }
      : {
          description: "Ends the connections with a peer whose machine is silent",
          command: [`${SERVER_SCRIPTS_DIR}/elected-hang-up.pl`],
          variables: `PORT=${monitor.port}`,
          capability: "CAP_NET_ADMIN",
        };
  return file(
    MONITOR_UNIT_PATH,
    `[Unit]
Description=${description}
After=network-online.target
Wants=network-online.target
ConditionPathExists=${command[0]!}
StartLimitIntervalSec=0

[Service]
Environment=${variables} OTHERS=${monitor.peers.toSorted().join()} PATIENCE=${monitor.seconds}
ExecStart=${command.join(" ")}
Restart=always
RestartSec=1
CapabilityBoundingSet=CAP_NET_RAW ${capability}
${renderSystemdSandbox()}
[Install]
WantedBy=multi-user.target
`,
  );
}

/** Renders the unit that kills the daemon `unit` if only this server's disk hangs. Its peers listen on `port`. */
export function renderDiskMonitorUnit(
  unit: string,
  folder: string,
  peers: readonly string[],
  port: number,
): ConfigFile {
  const script = `${SERVER_SCRIPTS_DIR}/elected-disk.pl`;
  return file(
    DISK_MONITOR.requiresFile!,
    `[Unit]
Description=Stops a store's server whose disk hangs
ConditionPathExists=${script}
StartLimitIntervalSec=0

[Service]
Environment=OTHERS=${peers.toSorted().join()} PORT=${port}
ExecStart=${script} ${unit} ${folder}
Restart=always
RestartSec=1
CapabilityBoundingSet=CAP_NET_RAW CAP_DAC_OVERRIDE
${renderSystemdSandbox()}
[Install]
WantedBy=multi-user.target
`,
  );
}
