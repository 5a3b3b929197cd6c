import { SERVER_SCRIPTS_DIR, type ConfigFile, file } from "../../../base/file.ts";
import { renderSystemdSandbox } from "../../../base/confinement.ts";
import {
  type DatabaseCluster,
  type DatabaseNode,
  renderClusterMemberSettings,
  WITNESS_SETTINGS_FILE,
} from "../cluster.ts";
import type { WitnessDefinition } from "../engine.ts";
import { renderServerSettings } from "../serverSettings.ts";
import { getDatabaseTlsLevel, renderTlsSettings } from "../tls.ts";
import { withPreloadedLibraries } from "./extensions.ts";

export const POSTGRESQL_PORTS = { clients: 5432, patroni: 8008, etcd: 2379, raft: 2380 };

export const DEFAULT_MAX_CONNECTIONS = 200;

export const TLS_FOLDER = "/etc/patroni/ha-cluster-tls";
export const ETCD_TLS_FOLDER = "/run/etcd-tls";

/** The lowest `ttl` that current Patroni releases accept. */
export const PATRONI_MIN_TTL = 20;

const POSTGRESQL_SCRIPT_SETTINGS = "/etc/ha-cluster/postgresql";
/** The path of the file with `database.settings`; see server/postgresql-parameters.sh. */
export const POSTGRESQL_PARAMETERS_FILE = "/etc/ha-cluster/postgresql-settings.conf";
/** server/postgresql-config.sh generates Patroni's configuration file from this one. */
export const PATRONI_TEMPLATE = "/etc/ha-cluster/patroni.yml";
const PATRONI_CONFIG = "/etc/patroni/config.yml";
export const ETCD_UNIT_PATH = "/etc/systemd/system/etcd.service";

/**
 * Patroni's systemd unit. If Patroni is killed, PostgreSQL is stopped too. Otherwise nothing would demote PostgreSQL
 * when another node becomes the leader.
 */
export const PATRONI_UNIT = file(
  "/etc/systemd/system/patroni.service",
  `[Unit]
Description=PostgreSQL under Patroni
# At a shutdown it gives the lead back, for which it needs etcd and the network.
After=network-online.target etcd.service
Wants=network-online.target
StartLimitIntervalSec=0

[Service]
Type=exec
User=postgres
ExecStartPre=+${SERVER_SCRIPTS_DIR}/postgresql-guard.sh
ExecStart=/usr/bin/patroni ${PATRONI_CONFIG}
KillMode=mixed
OOMPolicy=continue
TimeoutStopSec=180
Restart=always
RestartSec=1
${renderSystemdSandbox()}
[Install]
WantedBy=multi-user.target
`,
);

/**
 * Gives Patroni's sandboxed systemd unit access to /dev/watchdog. The kernel's softdog is used if the server has no
 * watchdog device.
 */
export const WATCHDOG_DROP_IN = file(
  "/etc/systemd/system/patroni.service.d/watchdog.conf",
  `[Service]
ExecStartPre=-+/bin/sh -c '[ -c /dev/watchdog ] || modprobe softdog; chown postgres /dev/watchdog'
BindPaths=-/dev/watchdog
# By its number: the path may not be there yet when systemd reads this.
DeviceAllow=/dev/char/10:130 rw
`,
);

export const FAILOVER_UNIT_NAME = "ha-cluster-failover.service";
export const FAILOVER_UNIT_PATH = `/etc/systemd/system/${FAILOVER_UNIT_NAME}`;

/** The PostgreSQL keys of the stack file, with defaults applied. */
export interface PostgresqlSettings {
  /** Whether writes block while there is no synchronous standby. By default they do if there are three nodes. */
  strict?: boolean;
  /** The seconds for which an unreachable primary keeps Patroni's leader lock. */
  leaderTtl: number;
  /**
   * Whether a watchdog resets the primary's server, at about the time its leader lock expires, if Patroni hangs or is
   * killed.
   */
  watchdog: boolean;
  /** Whether the primary keeps running without etcd if it reaches all standbys. The default depends on `leaderTtl`. */
  failsafe?: boolean;
  extensions: string[];
  extensionPackages: string[];
}

export function renderPostgresqlFiles(
  cluster: DatabaseCluster,
  node: DatabaseNode,
  settings: PostgresqlSettings,
): ConfigFile[] {
  const parameters = renderServerSettings(withPreloadedLibraries(cluster.serverSettings ?? {}, settings.extensions));
  return [
    file(POSTGRESQL_SCRIPT_SETTINGS, renderScriptSettings(cluster, node, settings)),
    ...(parameters === "" ? [] : [file(POSTGRESQL_PARAMETERS_FILE, parameters)]),
    file(PATRONI_TEMPLATE, renderPatroniConfig(cluster, node, settings)),
    PATRONI_UNIT,
    ...(settings.watchdog ? [WATCHDOG_DROP_IN] : []),
    file(ETCD_UNIT_PATH, renderEtcdUnit(cluster, node)),
    file(FAILOVER_UNIT_PATH, renderFailoverUnit(cluster, settings)),
  ];
}

/** Renders the unit of server/postgresql-watch.py. Changing it restarts only that script. */
function renderFailoverUnit({ nodes }: DatabaseCluster, { leaderTtl }: PostgresqlSettings): string {
  const script = `${SERVER_SCRIPTS_DIR}/postgresql-watch.py`;
  const ttl = Math.max(leaderTtl, PATRONI_MIN_TTL);
  return `[Unit]
Description=Replaces a PostgreSQL primary that is gone or cannot commit
After=patroni.service
ConditionPathExists=${script}
StartLimitIntervalSec=0

[Service]
User=postgres
Environment=PYTHONUNBUFFERED=1 STANDBYS=${nodes.length - 1} SILENCE=${ttl / 8} STALL=${ttl / 2}
ExecStart=${script}
Restart=always
RestartSec=1
${renderSystemdSandbox()}
[Install]
WantedBy=multi-user.target
`;
}

export const ETCD_WITNESS: WitnessDefinition = {
  service: "etcd",
  renderSystemdUnit: (cluster, node) => renderEtcdUnit(cluster, node, WITNESS_SETTINGS_FILE),
  renderScriptSettings: (cluster, { name }) => `NAME=${name}\nCLUSTER=${cluster.name}\n${renderTlsSettings(cluster)}`,
  trustedUsers: ["root", "etcd"],
};

/**
 * Renders the settings file for a PostgreSQL node's scripts, including the Patroni settings that come from the stack
 * file. Changing this file restarts nothing.
 */
function renderScriptSettings(cluster: DatabaseCluster, node: DatabaseNode, settings: PostgresqlSettings): string {
  // Patroni's failsafe check delays the demotion of a partitioned primary by up to 4 s, too long for a short ttl.
  const { leaderTtl, strict = cluster.nodes.length > 2, failsafe = leaderTtl >= PATRONI_MIN_TTL } = settings;
  // pg_settings_lacking in server/postgresql-ask.sh holds back `quorum` and `strict` until the nodes are ready for them.
  const mode = strict ? "quorum" : "true";
  // Patroni requires loop_wait + 2 × retry_timeout ≤ ttl.
  const retry = Math.floor((leaderTtl - 1) / 2);
  // Commits wait this long (by default a minute) for a synchronous standby that can reach etcd but not the writer.
  const sender = `postgresql.parameters.wal_sender_timeout=${leaderTtl * 1000}`;
  // Patroni 4 would keep an absent member's slot, and never recreates one that has exceeded max_slot_wal_keep_size.
  const slots = "member_slots_ttl=0";
  return `${renderClusterMemberSettings(cluster, node)}
NAME=${node.name}
CLUSTER=${cluster.name}
DATABASE=${cluster.database}
DATABASE_USER=${cluster.user}
EXTENSIONS="${settings.extensions.join(" ")}"
EXTENSION_PACKAGES="${settings.extensionPackages.join(" ")}"
SLOW_QUERY_TIME=1s
SETTINGS="synchronous_mode=${mode} ${slots} failsafe_mode=${String(failsafe)} synchronous_mode_strict=${String(strict)} ttl=${leaderTtl} loop_wait=1 retry_timeout=${retry} ${sender}"
${renderTlsSettings(cluster)}`;
}

/**
 * Renders Patroni's configuration, which uses etcd's API v2. With v3, Debian 12's Patroni 3.0.2 overwrites the key of a
 * live leader, which results in two writers (fixed in 3.0.3).
 *
 * The nodes share one certificate, which is the credential of the superuser and of replication.
 * `bootstrap` applies only once. After that its `dcs` section is stored in etcd, where the operator may tune it.
 */
function renderPatroniConfig(
  cluster: DatabaseCluster,
  { name, address }: DatabaseNode,
  { watchdog }: PostgresqlSettings,
): string {
  const { name: scope, possiblePeers } = cluster;
  const [ca, node] = [`${TLS_FOLDER}/ca.pem`, `${TLS_FOLDER}/node.pem`];
  const clientTls = `sslmode: verify-ca, sslrootcert: ${ca}, sslcert: ${node}, sslkey: ${node}`;
  // Patroni's default watchdog safety margin of 5 s leaves no time for one slow etcd response. A hung etcd can still
  // make the watchdog reset the primary's server.
  const watchdogConfig = watchdog ? "mode: automatic\n  safety_margin: 1" : 'mode: "off"';
  const trusted = possiblePeers.flatMap((each) => [`all postgres ${each}`, `replication replicator ${each}`]);
  return `scope: "${scope}"
name: "${name}"
restapi:
  listen: ${address}:${POSTGRESQL_PORTS.patroni}
  connect_address: ${address}:${POSTGRESQL_PORTS.patroni}
  # With the default of 5, a busy Patroni would look like a dead server to the load balancers.
  request_queue_size: 128
  allowlist: [${possiblePeers.join(", ")}]
etcd:
  hosts: ${possiblePeers.map((each) => `${each}:${POSTGRESQL_PORTS.etcd}`).join(",")}
  protocol: https
  cacert: ${ca}
  cert: ${node}
  key: ${node}
watchdog:
  ${watchdogConfig}
bootstrap:
  initdb: [data-checksums, { encoding: UTF8 }, { locale: C.UTF-8 }]
  dcs:
    loop_wait: 1
    synchronous_mode: true
    primary_start_timeout: 0
    postgresql:
      parameters:
        max_connections: ${DEFAULT_MAX_CONNECTIONS}
        wal_keep_size: 1GB
        max_slot_wal_keep_size: 2GB
postgresql:
  listen: ${address}:${POSTGRESQL_PORTS.clients}
  connect_address: ${address}:${POSTGRESQL_PORTS.clients}
  data_dir: /var/lib/postgresql/ha-cluster
  bin_dir: /run/postgresql-programs
  use_unix_socket: true
  pre_promote: ${SERVER_SCRIPTS_DIR}/postgresql-fence.py
  use_pg_rewind: true
  remove_data_directory_on_rewind_failure: true
  basebackup: { checkpoint: fast }
  authentication:
    superuser: { username: postgres, ${clientTls} }
    replication: { username: replicator, ${clientTls} }
  parameters:
    unix_socket_directories: /run/postgresql
    wal_retrieve_retry_interval: 500ms
    # Else a standby gives up a backup whose rows the writer has cleared away.
    hot_standby_feedback: "on"
    ssl: "on"
    ssl_ca_file: ${ca}
    ssl_cert_file: ${node}
    ssl_key_file: ${node}
  pg_hba:
    - local all postgres peer
${trusted.map((each) => `    - hostssl ${each}/32 trust clientcert=verify-ca\n`).join("")}    - host all postgres all reject
    - ${getDatabaseTlsLevel(cluster) === "required" ? "hostssl" : "host"} all all all scram-sha-256
`;
}

/**
 * Renders etcd's systemd unit. `Type=notify` is avoided, because it would block the boot until etcd has a majority.
 * postgresql-etcd.sh sets URL_SCHEME, which is `https` unless the cluster is still moving to TLS.
 */
function renderEtcdUnit({ name: token }: DatabaseCluster, { name, address }: DatabaseNode, ...facts: string[]): string {
  const script = (what: string): string => [`+${SERVER_SCRIPTS_DIR}/postgresql-etcd.sh`, what, ...facts].join(" ");
  const [clients, peers] = [POSTGRESQL_PORTS.etcd, POSTGRESQL_PORTS.raft].map(
    (port) => `\${URL_SCHEME}://${address}:${port}`,
  );
  const tls = (prefix: string): string =>
    `${prefix}client-cert-auth ${prefix}trusted-ca-file ${ETCD_TLS_FOLDER}/ca.pem ${prefix}cert-file ${ETCD_TLS_FOLDER}/node.pem ${prefix}key-file ${ETCD_TLS_FOLDER}/node.pem`;
  return `[Unit]
Description=etcd, in which databases elect their writer
After=network-online.target nftables.service
Wants=network-online.target
StartLimitIntervalSec=0

[Service]
Type=exec
User=etcd
EnvironmentFile=-/run/etcd-joining
ExecStartPre=${script("join")}
ExecStart=/usr/bin/etcd --name ${name} --data-dir /var/lib/etcd/ha-cluster --initial-cluster-token ${token} \\
    --listen-client-urls ${clients!} --advertise-client-urls ${clients!} \\
    --listen-peer-urls ${peers!} --initial-advertise-peer-urls ${peers!} \\
    ${tls("--")} \\
    ${tls("--peer-")} \\
    --enable-v2 --pre-vote --snapshot-count 10000 --heartbeat-interval 100 --election-timeout 600
ExecStartPost=${script("vote")}
Restart=always
RestartSec=2
${renderSystemdSandbox()}
[Install]
WantedBy=multi-user.target
`;
}
