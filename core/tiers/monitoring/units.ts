import { renderSystemdSandbox } from "../../base/confinement.ts";
import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../base/file.ts";
import { ALERTMANAGER_CONFIG_FILE } from "./alertmanager.ts";
import { MONITORING_DIR, MONITORING_PORTS as PORTS, PROMETHEUS_CONFIG_FILE } from "./monitoring.ts";

/*
 * The units replace Debian's under the same names. A package update therefore restarts them, and Debian's defaults,
 * which listen on all addresses, never run.
 */

export const BLACKBOX_CONFIG_FILE = `${MONITORING_DIR}/blackbox.yml`;

const NODE_COLLECTORS = [
  "cpu",
  "diskstats",
  "filesystem",
  "loadavg",
  "meminfo",
  "netdev",
  "stat",
  "textfile",
  "time",
  "uname",
  "vmstat",
];

const unitFile = (name: string, text: string): ConfigFile => file(`/etc/systemd/system/${name}`, text);

/** Renders the units that every monitored server runs. */
export function renderExporterUnits({
  internal: address,
  role,
  guest,
}: {
  internal: string;
  role: string;
  guest?: object;
}): ConfigFile[] {
  // A guest would report the OOM kills of its whole host, and a host the disks of all its guests.
  const collectors = NODE_COLLECTORS.filter((name) => !guest || name !== "vmstat");
  const guestMounts = role === "host" ? "|var/lib/ha-cluster-guests/|var/lib/incus/" : "";
  return [
    unitFile("monitoring.slice", "[Slice]\nCPUWeight=20\n"),
    renderDaemonUnit("prometheus-node-exporter", 64, [
      `--web.listen-address=${address}:${PORTS.node}`,
      "--web.disable-exporter-metrics",
      "--collector.disable-defaults",
      collectors.map((name) => `--collector.${name}`).join(" "),
      "--collector.textfile.directory=/run/ha-cluster-metrics",
      // A request to a network file system can hang.
      "--collector.filesystem.fs-types-exclude=^(autofs|cifs|fuse|iso9660|nfs|rpc_pipefs|squashfs)",
      `--collector.filesystem.mount-points-exclude=^/(dev|proc|run|sys${guestMounts})`,
    ]),
    ...renderCollectorUnits("health", "1m"),
    ...renderCollectorUnits("slow", "10m"),
  ];
}

/** Renders a load balancer's units. `peers` are the internal addresses of the others. */
export function renderAlertingUnits(address: string, peers: readonly string[], serverCount: number): ConfigFile[] {
  return [
    renderDaemonUnit("prometheus-blackbox-exporter", 64, [
      `--web.listen-address=${address}:${PORTS.blackbox}`,
      `--config.file=${BLACKBOX_CONFIG_FILE}`,
    ]),
    renderDaemonUnit(
      "prometheus-alertmanager",
      96,
      [
        `--web.listen-address=127.0.0.1:${PORTS.alertmanager} --web.listen-address=${address}:${PORTS.alertmanager}`,
        "--config.file=%d/config",
        "--storage.path=/var/lib/ha-cluster-alertmanager",
        `--cluster.listen-address=${address}:${PORTS.gossip}`,
        ...peers.map((peer) => `--cluster.peer=${peer}:${PORTS.gossip}`),
      ],
      `StateDirectory=ha-cluster-alertmanager\nLoadCredential=config:${ALERTMANAGER_CONFIG_FILE}\n`,
      // Version 0.25 logs the secret URL of a webhook that fails.
      `/bin/bash -c 'exec "$$@" 2> >(exec sed -uE "s,https?://[^ ]+,URL,g")' - `,
    ),
    renderDaemonUnit(
      "prometheus",
      256 * Math.ceil(serverCount / 50),
      [
        `--web.listen-address=127.0.0.1:${PORTS.prometheus}`,
        `--config.file=${PROMETHEUS_CONFIG_FILE}`,
        "--storage.tsdb.path=/var/lib/ha-cluster-prometheus",
        "--storage.tsdb.retention.time=3d --storage.tsdb.retention.size=512MB",
        "--query.max-samples=2000000",
      ],
      // A reload keeps the timers of pending alerts, and a restart doesn't.
      "StateDirectory=ha-cluster-prometheus\nExecReload=/bin/sh -c 'kill -HUP $MAINPID'\n",
    ),
  ];
}

function renderLimits(megabytes: number): string {
  return `Slice=monitoring.slice\nMemoryMax=${megabytes}M\nOOMScoreAdjust=1000\nNice=10\n`;
}

function renderDaemonUnit(name: string, megabytes: number, flags: string[], settings = "", wrapper = ""): ConfigFile {
  return unitFile(
    `${name}.service`,
    `[Unit]
After=network.target
StartLimitIntervalSec=0

[Service]
User=prometheus
ExecStart=${[`${wrapper}/usr/bin/${name}`, ...flags].join(" \\\n    ")}
${settings}Environment=GOMAXPROCS=1 GOMEMLIMIT=${megabytes * 0.75}MiB
Restart=always
RestartSec=10
TimeoutStopSec=20
${renderLimits(megabytes)}${renderSystemdSandbox()}
[Install]
WantedBy=multi-user.target
`,
  );
}

function renderCollectorUnits(name: string, interval: string): ConfigFile[] {
  return [
    unitFile(
      `ha-cluster-metrics-${name}.timer`,
      `[Timer]\nOnActiveSec=10s\nOnUnitActiveSec=${interval}\nAccuracySec=1\n\n[Install]\nWantedBy=timers.target\n`,
    ),
    unitFile(
      `ha-cluster-metrics-${name}.service`,
      `[Service]
Type=oneshot
ExecStart=${SERVER_SCRIPTS_DIR}/write-metrics.sh ${name}
TimeoutStartSec=540
LogLevelMax=notice
SyslogLevel=notice
${renderLimits(384)}`,
    ),
  ];
}
