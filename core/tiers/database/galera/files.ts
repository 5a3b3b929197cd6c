import { SCRIPTS, type ConfigFile, file } from "../../../base/file";
import { confined, confinedDaemon } from "../../../base/confinement";
import { type DatabaseCluster, type DatabaseNode, renderMembers } from "../cluster";
import { CERTIFICATES_FILE, hasTls, tlsOf } from "../tls";
import type { Witness } from "../engine";

/** What MariaDB reads when it starts, and never again. */
export const CONFIG = "/etc/mysql/mariadb.conf.d/60-ha-cluster.cnf";

/** See node/galera-tls.sh. */
const TLS = { ca: "/etc/mysql/ha-cluster-tls/ca.pem", node: "/etc/mysql/ha-cluster-tls/node.pem" };

/**
 * Who joins chooses the method. From `used` on that is mariabackup, which `encrypt` has go by TLS; `ssl-mode` keeps rsync as nodes of the steps
 * before have it (wsrep_sst_rsync would want stunnel). mariabackup logs in by the socket, as the user that it runs as.
 */
const TLS_SECTIONS = `wsrep_sst_auth = mysql:

[mysqld]
ssl-ca = ${TLS.ca}
ssl-cert = ${TLS.node}
ssl-key = ${TLS.node}

[sst]
encrypt = 4
ssl-mode = DISABLED
`;

/**
 * For node/logs-galera.sh, with what other nodes have written. After a crash this log decides what was committed, so it is synced. It runs out
 * whether it was sent or not, as a full disk is worse than a gap; from MariaDB 11.4 on only with the last line. A replay ends at the
 * first time that is too late, so clients may not set it.
 */
const BINARY_LOG = `log_bin = ha-cluster-log
log_slave_updates = ON
sync_binlog = 1
secure_timestamp = SUPER
max_binlog_size = 64M
binlog_expire_logs_seconds = 21600
loose_slave_connections_needed_for_purge = 0
`;

/**
 * Defaults that Debian 12's has. Every node runs a `CREATE TABLE` by itself, and would make another table by another collation (MDEV-25829);
 * with snapshot isolation (MDEV-35124) applications get error 1020 where they waited.
 */
const AS_BEFORE = `[mariadb-11.8]
character_set_collations = ""
collation_server = utf8mb4_general_ci
innodb_snapshot_isolation = OFF
`;

export const COMMON_FILES = [
  file("/etc/systemd/system/galera-status@.service", renderStatusService(`${SCRIPTS}/galera-status.sh`)),
  file("/etc/systemd/system/galera-boot.service", renderBootService(`${SCRIPTS}/galera-boot.sh`)),
];

export function galeraFiles(cluster: DatabaseCluster, node: DatabaseNode): ConfigFile[] {
  return [
    file(CONFIG, renderGalera(cluster, node)),
    file("/etc/mysql/mariadb.conf.d/61-ha-cluster-at-once.cnf", renderSettings(cluster, node)),
    file("/etc/mysql/mariadb.conf.d/62-ha-cluster-as-before.cnf", AS_BEFORE),
    file("/etc/ha-cluster/galera", renderFacts(cluster, node)),
    file("/etc/systemd/system/mariadb.service.d/ha-cluster.conf", renderDropIn(SCRIPTS)),
    // As in Debian's unit: `SELECT … INTO OUTFILE '/tmp/…'` is for others to read.
    confinedDaemon("mariadb", { PrivateTmp: undefined }),
    file("/etc/systemd/system/galera-status.socket", renderStatusSocket(cluster, node)),
    ...transferFiles(cluster),
    ...COMMON_FILES,
  ];
}

/** For the status service, which may not read /etc/ha-cluster. */
function transferFiles(cluster: DatabaseCluster): ConfigFile[] {
  const above = cluster.settings.mariabackupAbove as number | undefined;
  return above === undefined
    ? []
    : [file("/etc/mysql/ha-cluster-transfers", `ABOVE=${above}\nTLS=${tlsOf(cluster)}\n`)];
}

/**
 * The evs timings bring the write gap after losing the writer from 6 s to
 * under 3 s (Galera's parameter reference; suspect_timeout decides); the segment keeps traffic between datacenters low.
 */
function optionsOf(cluster: DatabaseCluster, segment: number, { ca, node }: typeof TLS): string {
  return [
    `gmcast.segment=${segment}`,
    "evs.keepalive_period=PT0.3S",
    "evs.inactive_check_period=PT0.3S",
    "evs.suspect_timeout=PT1.5S",
    "evs.inactive_timeout=PT4S",
    "evs.install_timeout=PT4S",
    ...(hasTls(cluster, "offered")
      ? ["socket.ssl=yes", `socket.ssl_ca=${ca}`, `socket.ssl_cert=${node}`, `socket.ssl_key=${node}`]
      : []),
    ...(tlsOf(cluster) === "offered" ? ["socket.dynamic=true"] : []),
  ].join(";");
}

/** garbd keeps its own name, "garb", by which nodes know that it can give no data. */
export const WITNESS: Witness = {
  service: "garb",
  facts: renderTlsFacts,
  unit: (cluster, { segment }) => `[Unit]
Description=Galera arbitrator, which votes with the databases
After=network-online.target nftables.service
Wants=network-online.target
StartLimitIntervalSec=0

[Service]
ExecStart=${SCRIPTS}/galera-arbitrate.sh --group ${cluster.name} --address gcomm://${cluster.places.join(",")} \\
    --donor ${cluster.nodes.at(-1)!.name}, \\
    --options "${optionsOf(cluster, segment, { ca: "/run/garb/ca.pem", node: "/run/garb/node.pem" })}"
RuntimeDirectory=garb
TimeoutStopSec=15
Restart=always
RestartSec=1
${confined()}
[Install]
WantedBy=multi-user.target
`,
};

function renderGalera(cluster: DatabaseCluster, { name, segment, address }: DatabaseNode): string {
  return `[mysqld]
bind-address = ${address}
default_storage_engine = InnoDB
binlog_format = ROW
innodb_autoinc_lock_mode = 2
skip-name-resolve
${cluster.backup?.logDays ? BINARY_LOG : ""}
[galera]
wsrep_on = ON
wsrep_provider = /usr/lib/galera/libgalera_smm.so
wsrep_cluster_name = ${cluster.name}
wsrep_cluster_address = gcomm://${cluster.places.join(",")}
wsrep_node_address = ${address}
wsrep_node_name = ${name}
wsrep_sst_method = ${hasTls(cluster, "used") ? "mariabackup" : "rsync"}
wsrep_provider_options = "${optionsOf(cluster, segment, TLS)}"
${hasTls(cluster, "offered") ? TLS_SECTIONS : ""}`;
}

/**
 * What a push also tells a MariaDB that runs; each line has to be good SQL after `SET GLOBAL`.
 *
 * Galera counts as a binary log, with which only SUPER may create triggers and functions (error 1419); rows are replicated, not statements,
 * so nothing speaks against them. A donor takes no clients: the last node is asked first, and the writer only where nobody else can (the
 * comma at the end). At each start, galera-guard.sh removes the current writer from the list.
 */
function renderSettings(cluster: DatabaseCluster, node: DatabaseNode): string {
  const donors = cluster.nodes.filter(({ id }) => id !== node.id).toReversed();
  // Galera replicates only InnoDB. wsrep_mode = STRICT_REPLICATION is no alternative: it lets CREATE TABLE … SELECT through, and
  // refuses to drop a database that has a MyISAM table.
  const enforce = cluster.settings.enforceInnodb === false ? "" : 'enforce_storage_engine = "InnoDB"\n';
  return `[mysqld]
log_bin_trust_function_creators = 1
wsrep_sst_donor = "${donors.map(({ name }) => `${name},`).join("")}"
${enforce}${hasTls(cluster, "used") ? `require_secure_transport = ${Number(hasTls(cluster, "required"))}\n` : ""}`;
}

/** What the node's scripts must know; nothing here says who founds the cluster, as a machine made anew gets the same. */
function renderFacts(cluster: DatabaseCluster, node: DatabaseNode): string {
  return `${renderMembers(cluster, node)}
DATABASE=${cluster.database}
DATABASE_USER=${cluster.user}
${renderTlsFacts(cluster)}`;
}

function renderTlsFacts(cluster: DatabaseCluster): string {
  return hasTls(cluster, "offered") ? `TLS=${tlsOf(cluster)}\nCERTIFICATES=${CERTIFICATES_FILE}\n` : "";
}

/** haproxy asks this socket whether the node is synced: a node that is not takes connections and then errors (1047). */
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
 * A template with one instance. Until 2026-12 each question started one of its own; with this name the socket finds a service at every
 * moment of the push from that to this, and no load balancer goes without an answer.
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
# Nobody would take it away when another node writes.
ExecStopPost=rm -f /var/lib/galera-status/writes
CapabilityBoundingSet=
${confined()}`;
}

/**
 * Every start of MariaDB asks first whether it would give data up, and notes where it founded the cluster anew; as root, who may read and
 * remove what is ha-cluster's own.
 */
function renderDropIn(scripts: string): string {
  return `[Service]
ExecStartPre=+${scripts}/galera-guard.sh start
ExecStartPost=-+${scripts}/galera-started.sh
# By which the guard says that this start founds the cluster anew.
EnvironmentFile=-/run/ha-cluster-founds
ExecStopPost=+rm -f /run/ha-cluster-founds
# And whose data it may take, while others are newer.
EnvironmentFile=-/run/ha-cluster-donors
# Nodes that lost their power together wait for the last of them.
TimeoutStartSec=infinity
`;
}

/** At every boot, after MariaDB has started or given up; `simple`, so that the boot does not wait for the other nodes. */
function renderBootService(script: string): string {
  return `[Unit]
Description=Return of this node to its Galera cluster
After=mariadb.service galera-status.socket
ConditionPathExists=/var/lib/ha-cluster/galera-joined

[Service]
ExecStart=${script}
${confined()}
[Install]
WantedBy=multi-user.target
`;
}
