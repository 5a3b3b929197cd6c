import { renderSandbox } from "../../base/confinement";
import { type ConfigFile, file, SCRIPTS } from "../../base/file";
import { type Daemon, READS_NO_FILES } from "../daemon";

/*
 * An elected writer keeps its role for as long as its peers can reach it, even if no client can. Each server therefore
 * monitors its path to the load balancer that holds the internal VIP, and a writer that is the only one without such a
 * path steps down. See docs/postgresql.md.
 *
 * If every server accepts clients, the servers monitor each other instead. The daemon must wait for a peer that may be in
 * a garbage collection pause, but a kernel that answers no ping is known to be unreachable.
 */

const MONITOR_UNIT = "ha-cluster-elected.service";
const MONITOR_UNIT_PATH = `/etc/systemd/system/${MONITOR_UNIT}`;

export const CONNECTIVITY_MONITOR: Daemon = {
  unit: MONITOR_UNIT,
  runs: "always",
  configPaths: READS_NO_FILES,
  since: "main",
  requiresFile: MONITOR_UNIT_PATH,
};

/** The settings of the connectivity monitor. All addresses are on the internal network. */
export type MonitorSettings = {
  /** The addresses of the other servers that can be elected as the writer. */
  peers: readonly string[];
  /** How long pings must go unanswered before the monitor acts. */
  seconds: number;
} & (
  { action: "yield"; role: string; vip: string; balancers: readonly string[] } | { action: "hang up"; port: number }
);

/** Renders the connectivity monitor's systemd unit. Changing the unit restarts only the monitor. */
export function connectivityMonitorFile(monitor: MonitorSettings): ConfigFile {
  const { description, command, variables, capability } =
    monitor.action === "yield"
      ? {
          description: "Has a writer hand over that clients can't reach",
          command: [`${SCRIPTS}/elected-watch.pl`, `${SCRIPTS}/elected-yield.sh`, monitor.role],
          variables: `VIP=${monitor.vip} BALANCERS=${monitor.balancers.toSorted().join()}`,
          capability: "CAP_DAC_READ_SEARCH",
        }
      : {
          description: "Ends the connections with a peer whose machine is silent",
          command: [`${SCRIPTS}/elected-hang-up.pl`],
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
${renderSandbox()}
[Install]
WantedBy=multi-user.target
`,
  );
}
