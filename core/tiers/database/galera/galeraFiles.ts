import { SERVER_SCRIPTS_DIR, type ConfigFile, file } from "../../../base/file.ts";
import { renderSystemdSandbox, renderSandboxDropIn, TMPDIR_ON_DISK } from "../../../base/confinement.ts";
import { type DatabaseCluster, type DatabaseNode, renderClusterMemberSettings } from "../cluster.ts";
import { renderServerSettings } from "../serverSettings.ts";
import { isTlsLevelAtLeast, renderTlsSettings } from "../tls.ts";
import type { WitnessDefinition } from "../engine.ts";

/** The path of the configuration file that MariaDB reads only at startup. */
export const MARIADB_STARTUP_CONFIG = "/etc/mysql/mariadb.conf.d/60-ha-cluster.cnf";

/** The path of the option file with `database.settings`; see server/galera-options.sh. */
export const MARIADB_OPTIONS_FILE = "/etc/mysql/mariadb.conf.d/63-ha-cluster-settings.cnf";

const MARIADB_DROP_IN = "/etc/systemd/system/mariadb.service.d/ha-cluster.conf";

/** The paths of MariaDB's certificate authority and node certificate files; see server/galera-tls.sh. */
const TLS_PATHS = { ca: "/etc/mysql/ha-cluster-tls/ca.pem", node: "/etc/mysql/ha-cluster-tls/node.pem" };

/**
 * Secures state transfers (SST) by mariabackup with mutual TLS. `ssl-mode` lets a cluster that is still moving to TLS
 * use rsync, which would otherwise require stunnel.
 */
const STATE_TRANSFER_TLS_CONFIG = `
[sst]
encrypt = 4
ssl-mode = DISABLED
tca = ${TLS_PATHS.ca}
tcert = ${TLS_PATHS.node}
tkey = ${TLS_PATHS.node}
`;

/** Not the default, because many clients use TLS whenever it is offered, and then fail to verify the certificate. */
const CLIENT_TLS_CONFIG = `
[mysqld]
ssl-ca = ${TLS_PATHS.ca}
ssl-cert = ${TLS_PATHS.node}
ssl-key = ${TLS_PATHS.node}
`;

/**
 * The binary log that logs-galera.sh archives, including other nodes' writes. It is synced, because after a crash it
 * decides what was committed. Logs expire even if they were not archived, because a full disk is worse than a gap;
 * MariaDB 11.4 and later need the last line for that. Clients may not set the timestamp, because a replay stops at the
 * first event after the target time.
 */
const BINARY_LOG_CONFIG = `log_bin = ha-cluster-log
log_slave_updates = ON
sync_binlog = 1
secure_timestamp = SUPER
max_binlog_size = 64M
binlog_expire_logs_seconds = 21600
loose_slave_connections_needed_for_purge = 0
`;

/**
 * Keeps the defaults of Debian 12's MariaDB on newer versions. Each node runs `CREATE TABLE` itself, so a different
 * default collation would produce different tables (MDEV-25829). With snapshot isolation (MDEV-35124), applications
 * would get error 1020 instead of waiting.
 */
const DEBIAN_12_DEFAULTS = `[mariadb-11.8]
character_set_collations = ""
collation_server = utf8mb4_general_ci
innodb_snapshot_isolation = OFF
`;

export const SLOW_QUERY_UNIT = file(
  "/etc/systemd/system/galera-slow-queries.service",
  `[Unit]
Description=MariaDB's slow queries
StartLimitIntervalSec=0

[Service]
User=mysql
ExecStart=${SERVER_SCRIPTS_DIR}/galera-slow-queries.pl /var/lib/mysql/ha-cluster-slow.log
Restart=always
RestartSec=5
CapabilityBoundingSet=
${renderSystemdSandbox()}
[Install]
WantedBy=multi-user.target
`,
);

export const MONITOR_UNIT = file(
  "/etc/systemd/system/galera-monitor.service",
  `[Unit]
Description=Keeps a stuck Galera node from holding back writes
ConditionPathExists=${SERVER_SCRIPTS_DIR}/galera-monitor.pl
StartLimitIntervalSec=0

[Service]
User=mysql
ExecStart=${SERVER_SCRIPTS_DIR}/galera-monitor.pl
RuntimeDirectory=galera-monitor
RuntimeDirectoryPreserve=yes
Restart=always
RestartSec=1
CapabilityBoundingSet=
${renderSystemdSandbox()}
[Install]
WantedBy=multi-user.target
`,
);

export const GALERA_STATIC_UNIT_FILES = [
  SLOW_QUERY_UNIT,
  MONITOR_UNIT,
  file("/etc/systemd/system/galera-status@.service", renderStatusService(`${SERVER_SCRIPTS_DIR}/galera-status.sh`)),
  file("/etc/systemd/system/galera-boot.service", renderGaleraRejoinUnit(`${SERVER_SCRIPTS_DIR}/galera-boot.sh`)),
];

export function renderGaleraFiles(cluster: DatabaseCluster, node: DatabaseNode): ConfigFile[] {
  const options = renderServerSettings(cluster.serverSettings ?? {});
  return [
    file(MARIADB_STARTUP_CONFIG, renderGaleraStartupConfig(cluster, node)),
    file("/etc/mysql/mariadb.conf.d/61-ha-cluster-at-once.cnf", renderDynamicMariadbSettings(cluster, node)),
    file("/etc/mysql/mariadb.conf.d/62-ha-cluster-as-before.cnf", DEBIAN_12_DEFAULTS),
    ...(options === "" ? [] : [file(MARIADB_OPTIONS_FILE, `[mysqld]\n${options}`)]),
    file("/etc/ha-cluster/galera", renderScriptSettings(cluster, node)),
    file(MARIADB_DROP_IN, renderMariadbDropIn(SERVER_SCRIPTS_DIR)),
    // Leave PrivateTmp off, as Debian does, so that other processes can read the output of `SELECT … INTO OUTFILE
    // '/tmp/…'`.
    renderSandboxDropIn("mariadb", { PrivateTmp: undefined }),
    file("/etc/systemd/system/galera-status.socket", renderStatusSocket(cluster, node)),
    ...renderWriteSetCacheFiles(cluster),
    ...renderMariadbClientFiles(cluster),
    ...GALERA_STATIC_UNIT_FILES,
  ];
}

/**
 * MariaDB 11.8's command-line clients verify the server's certificate by default, and so refuse a 10.11 server that has
 * none. Debian builds the client library without that default.
 */
export function renderMariadbClientFiles(cluster: DatabaseCluster): ConfigFile[] {
  return isTlsLevelAtLeast(cluster, "offered")
    ? []
    : [file("/etc/mysql/conf.d/ha-cluster-client.cnf", "[client-mariadb]\nloose-skip-ssl-verify-server-cert\n")];
}

/** MariaDB ignores this option group. server/galera-sizes.sh reads it at the next start. */
function renderWriteSetCacheFiles(cluster: DatabaseCluster): ConfigFile[] {
  const size = cluster.settings.writeSetCache as number | undefined;
  return size === undefined
    ? []
    : [file("/etc/mysql/mariadb.conf.d/64-ha-cluster-cache.cnf", `[ha-cluster]\nwrite_set_cache = ${size}\n`)];
}

/**
 * Renders wsrep_provider_options. The evs timings, mainly suspect_timeout, cut the write outage after losing the writer
 * from 6 s to under 3 s. The segment reduces traffic between datacenters.
 */
function renderWsrepProviderOptions(segment: number, { ca, node }: typeof TLS_PATHS): string {
  return [
    `gmcast.segment=${segment}`,
    "evs.keepalive_period=PT0.3S",
    "evs.inactive_check_period=PT0.3S",
    "evs.suspect_timeout=PT1.5S",
    "evs.inactive_timeout=PT4S",
    "evs.install_timeout=PT4S",
    "socket.ssl=yes",
    `socket.ssl_ca=${ca}`,
    `socket.ssl_cert=${node}`,
    `socket.ssl_key=${node}`,
  ].join(";");
}

/**
 * Renders the peers that a member dials. While the cluster moves to TLS (socket.dynamic), a member that dials itself can
 * mistake that connection for a duplicate node, and exit.
 */
function renderClusterAddress(cluster: DatabaseCluster, own: string): string {
  return `gcomm://${cluster.possiblePeers.filter((peer) => peer !== own).join(",")}`;
}

/**
 * The Galera arbitrator (garbd) as quorum witness. It keeps its default name, "garb", by which the nodes recognize that
 * it cannot be a state transfer donor.
 */
export const GALERA_WITNESS: WitnessDefinition = {
  service: "garb",
  renderScriptSettings: renderTlsSettings,
  renderSystemdUnit: (cluster, { segment, address }) => `[Unit]
Description=Galera arbitrator, which votes with the databases
After=network-online.target nftables.service
Wants=network-online.target
StartLimitIntervalSec=0

[Service]
ExecStart=${SERVER_SCRIPTS_DIR}/galera-arbitrate.sh --group ${cluster.name} --address ${renderClusterAddress(cluster, address)} \\
    --donor ${cluster.nodes.at(-1)!.name}, \\
    --options "${renderWsrepProviderOptions(segment, { ca: "/run/garb/ca.pem", node: "/run/garb/node.pem" })}"
RuntimeDirectory=garb
TimeoutStopSec=15
Restart=always
RestartSec=1
${renderSystemdSandbox()}
[Install]
WantedBy=multi-user.target
`,
};

/** With `wsrep_sst_auth = mysql:`, mariabackup logs in over the Unix socket as its own system user. */
function renderGaleraStartupConfig(cluster: DatabaseCluster, { name, segment, address }: DatabaseNode): string {
  return `[mysqld]
bind-address = ${address}
default_storage_engine = InnoDB
binlog_format = ROW
innodb_autoinc_lock_mode = 2
skip-name-resolve
${cluster.backup?.logDays ? BINARY_LOG_CONFIG : ""}
[galera]
wsrep_on = ON
wsrep_provider = /usr/lib/galera/libgalera_smm.so
wsrep_cluster_name = ${cluster.name}
wsrep_cluster_address = ${renderClusterAddress(cluster, address)}
wsrep_node_address = ${address}
wsrep_node_name = ${name}
wsrep_sst_method = mariabackup
wsrep_sst_auth = mysql:
wsrep_provider_options = "${renderWsrepProviderOptions(segment, TLS_PATHS)}"
${STATE_TRANSFER_TLS_CONFIG}${isTlsLevelAtLeast(cluster, "offered") ? CLIENT_TLS_CONFIG : ""}`;
}

/**
 * Renders the settings that `pulumi up` also applies to a running MariaDB. Each line must be valid SQL after
 * `SET GLOBAL`.
 *
 * Galera counts as binary logging, with which only SUPER may create triggers and functions (error 1419). They are safe
 * here, because replication is row-based.
 *
 * A donor serves no clients, so the last node is preferred, and the writer is used only as a last resort (the trailing
 * comma). At each start, galera-guard.sh removes the current writer from the list.
 *
 * `innodb_tmpdir` protects a MariaDB that was started without TMPDIR. An ALTER TABLE that runs out of temporary space
 * fails on that node only, and leaves it with a different schema.
 */
function renderDynamicMariadbSettings(cluster: DatabaseCluster, node: DatabaseNode): string {
  const donors = cluster.nodes.filter(({ id }) => id !== node.id).toReversed();
  // Galera replicates only InnoDB. wsrep_mode = STRICT_REPLICATION is no alternative: it lets CREATE TABLE … SELECT through, and
  // refuses to drop a database that has a MyISAM table.
  const enforce = cluster.settings.enforceInnodb === false ? "" : 'enforce_storage_engine = "InnoDB"\n';
  const { tmpdir, innodb_tmpdir } = cluster.serverSettings ?? {};
  const sortFolder = (tmpdir ?? innodb_tmpdir) === undefined ? 'innodb_tmpdir = "/var/tmp"\n' : "";
  return `[mysqld]
log_bin_trust_function_creators = 1
wsrep_sst_donor = "${donors.map(({ name }) => `${name},`).join("")}"
${enforce}${sortFolder}${isTlsLevelAtLeast(cluster, "used") ? `require_secure_transport = ${Number(isTlsLevelAtLeast(cluster, "required"))}\n` : ""}`;
}

/**
 * Renders the settings file for a Galera node's scripts. The file does not say which node bootstraps the cluster,
 * because a recreated server gets the same file.
 */
function renderScriptSettings(cluster: DatabaseCluster, node: DatabaseNode): string {
  return `${renderClusterMemberSettings(cluster, node)}
DATABASE=${cluster.database}
DATABASE_USER=${cluster.user}
${renderTlsSettings(cluster)}`;
}

/** HAProxy checks this socket to see whether the node is synced. An unsynced node accepts connections but returns error 1047. */
function renderStatusSocket(cluster: DatabaseCluster, { address }: DatabaseNode): string {
  return `[Unit]
Description=Galera status for health checks

[Socket]
ListenStream=${address}:${cluster.statusPort}
FreeBind=true
Service=galera-status@all.service
# By default systemd stops a socket for good that is asked more than 200 times in 2 s (systemd.socket(5)).
TriggerLimitIntervalSec=0

[Install]
WantedBy=sockets.target
`;
}

/**
 * Renders the Galera status service as a systemd template unit with a single instance. Earlier releases started one
 * instance per request. Keeping the template's name gives the socket a service throughout the upgrade, so no health
 * check fails.
 */
function renderStatusService(script: string): string {
  return `[Unit]
Description=Galera status for health checks
Requires=galera-status.socket
CollectMode=inactive-or-failed
StartLimitIntervalSec=0

[Service]
User=mysql
ExecStart=${script} %i
StandardInput=socket
StandardError=journal
StateDirectory=galera-status
# Remove the writer marker, which would otherwise remain after another node becomes the writer.
ExecStopPost=rm -f /var/lib/galera-status/writes
CapabilityBoundingSet=
${renderSystemdSandbox()}`;
}

/**
 * Renders MariaDB's systemd drop-in. Its hooks size MariaDB, check that a start would not discard data, and record
 * whether the start bootstrapped the cluster. They run as root, to read and write ha-cluster's files.
 */
function renderMariadbDropIn(scripts: string): string {
  return `[Service]
ExecStartPre=-+${scripts}/galera-sizes.sh write
ExecStartPre=+${scripts}/galera-guard.sh start
ExecStartPost=-+${scripts}/galera-started.sh
# galera-guard.sh writes this file to make this start bootstrap the cluster.
EnvironmentFile=-/run/ha-cluster-founds
ExecStopPost=+rm -f /run/ha-cluster-founds
# galera-guard.sh writes the donors and the method for a state transfer to this file.
EnvironmentFile=-/run/ha-cluster-donors
# After a power failure of the whole cluster, each node waits for all others.
TimeoutStartSec=infinity
# MariaDB can deadlock after it has left the cluster. It extends this timeout while InnoDB is still writing.
TimeoutStopSec=90
SendSIGKILL=yes
${TMPDIR_ON_DISK}`;
}

/**
 * Renders the systemd unit that rejoins the Galera cluster at boot, after MariaDB has started or failed. The unit's
 * type is `simple`, so that the boot does not wait for the other nodes.
 */
function renderGaleraRejoinUnit(script: string): string {
  return `[Unit]
Description=Return of this node to its Galera cluster
After=mariadb.service galera-status.socket
ConditionPathExists=/var/lib/ha-cluster/galera-joined

[Service]
ExecStart=${script}
${renderSystemdSandbox()}
[Install]
WantedBy=multi-user.target
`;
}
