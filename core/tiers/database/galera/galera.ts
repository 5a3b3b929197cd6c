import type { DatabaseEngine, UnreplicatedTable } from "../engine.ts";
import { SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import { docs, wholeNumber, booleanSchema } from "../../../base/fields.ts";
import { quoteIfNeeded } from "../../../base/shell.ts";
import { NO_CONFIG_FILES_PATTERN } from "../../daemon.ts";
import { DATABASE_TLS_SETTING } from "../tls.ts";
import { MARIADB_DUMP } from "./dump.ts";
import {
  GALERA_STATIC_UNIT_FILES,
  MARIADB_OPTIONS_FILE,
  MARIADB_STARTUP_CONFIG,
  renderGaleraFiles,
  renderMariadbClientFiles,
  GALERA_WITNESS,
  MONITOR_UNIT,
  SLOW_QUERY_UNIT,
} from "./galeraFiles.ts";
import { MARIADB_SETTING_RULES } from "./settingRules.ts";
import { findAccountDrift } from "../users/users.ts";

const [SYNCED_WSREP_STATE, SYNCED_WSREP_READY, SYNCED_CLUSTER_STATUS] = ["Synced", "ON", "Primary"];

const ADD_PRIMARY_KEY_SQL = "ADD COLUMN row_id BIGINT UNSIGNED AUTO_INCREMENT INVISIBLE PRIMARY KEY";

/** Matches the all-zero state UUID that a Galera node reports when it belongs to no cluster. */
const EMPTY_CLUSTER_UUID_PATTERN = /^[0-]*$/;

/** Galera's default `gcs.fc_limit`. A node pauses all others when its queue exceeds this times the square root of the cluster size. */
const FLOW_CONTROL_LIMIT = 16;

/** The default `max_connections` of the smallest servers. */
const MIN_CONNECTIONS = 500;

/** MariaDB's default `wait_timeout` and `interactive_timeout`. */
const DEFAULT_IDLE_SECONDS = 28_800;

/** MariaDB with Galera's certification-based replication. */
export const galera: DatabaseEngine = {
  title: "MariaDB",
  scriptConstants: {
    GALERA_SYNCED: `${SYNCED_WSREP_STATE} ${SYNCED_WSREP_READY} ${SYNCED_CLUSTER_STATUS}`,
    GALERA_ADD_PRIMARY_KEY_SQL: ADD_PRIMARY_KEY_SQL,
    MIN_CONNECTIONS,
  },
  getConnectionLimit: ({ max_connections = MIN_CONNECTIONS }) => Number(max_connections),
  // Shorter timeouts are left to MariaDB, because HAProxy cannot distinguish an idle session from a long query.
  getIdleSeconds: ({ wait_timeout = 0, interactive_timeout = 0 }) =>
    Math.max(DEFAULT_IDLE_SECONDS, Number(wait_timeout), Number(interactive_timeout)),
  serverSettingRules: MARIADB_SETTING_RULES,
  serverSettingsPath: MARIADB_OPTIONS_FILE,
  settingDefinitions: {
    tls: DATABASE_TLS_SETTING,
    enforceInnodb: {
      schema: booleanSchema().register(docs, {
        description: "Whether [new tables must use InnoDB](databases.md#tables-need-innodb-and-a-primary-key)",
        default: "`true`",
        limits: "Galera only",
        effect: "reload",
      }),
    },
    writeSetCache: {
      schema: wholeNumber("a number of MiB", 128, 1_000_000, 4096).register(docs, {
        description: "The MiB of missed writes that a returning node can get without a full copy",
        default: "[follows the disk](database-settings.md#automatic-sizes)",
        limits: "Galera only",
        effect: "reload: Waits for `patch`",
      }),
    },
    mariabackupAbove: {
      schema: wholeNumber("a number of MiB", 0, 10_000_000, 1024).register(docs, {
        description: "Ignored, because every state transfer uses mariadb-backup",
        limits: "Galera only",
        effect: "reload",
      }),
    },
  },
  writerSelection: "sticky",
  reservedNamePattern: /^(mysql|root|sys|(information|performance)_schema)$/,
  appEnvironment: {},
  ports: {
    clients: { port: 3306, why: "MariaDB by way of a load balancer" },
    status: { port: 9200, request: "GET /synced", reading: "GET /synced", why: "health check of Galera" },
    nodes: [
      { port: 4567, protocol: "tcp", why: "Galera group communication" },
      { port: 4567, protocol: "udp", why: "Galera group communication" },
      { port: 4568, protocol: "tcp", why: "Galera incremental state transfer" },
      { port: 4444, protocol: "tcp", why: "Galera full state transfer" },
    ],
  },
  renderConfigFiles: renderGaleraFiles,
  renderClientFiles: renderMariadbClientFiles,
  staticConfigFiles: GALERA_STATIC_UNIT_FILES,
  needsRestartForFile: (path) => path === MARIADB_STARTUP_CONFIG,
  services: ["mariadb"],
  dataFolder: "/var/lib/mysql",
  daemons: [
    {
      unit: "mariadb.service",
      runMode: "always",
      configPaths: new RegExp(`^${MARIADB_STARTUP_CONFIG}$`),
      configLoadedAtStartOf: "main",
    },
    {
      unit: "galera-status.socket",
      runMode: "always",
      configPaths: /\/galera-status\.socket$/,
      configLoadedAtStartOf: "unit",
    },
    {
      unit: "galera-slow-queries.service",
      runMode: "always",
      configPaths: NO_CONFIG_FILES_PATTERN,
      configLoadedAtStartOf: "unit",
      requiresFile: SLOW_QUERY_UNIT.path,
    },
    {
      unit: "galera-monitor.service",
      runMode: "always",
      configPaths: NO_CONFIG_FILES_PATTERN,
      configLoadedAtStartOf: "unit",
      requiresFile: MONITOR_UNIT.path,
    },
    {
      unit: "galera-boot.service",
      runMode: "boot",
      configPaths: NO_CONFIG_FILES_PATTERN,
      configLoadedAtStartOf: "unit",
    },
  ],
  // 4 s is Galera's evs.inactive_timeout: by then the other nodes have evicted a failed writer, even if they disagreed
  // at first.
  getFailoverGuarantee: () => ({ seconds: 4, keepsAcknowledgedWrites: true }),
  packages: ["mariadb-server", "galera-4"],
  heldPackages: ["^mariadb-", "^galera-"],
  supportedDebianUpgrade: {
    from: "12",
    to: "13",
    guide: "docs/upgrade.md",
    warning: "Once two databases are upgraded, the only way to roll back is to restore a backup",
  },
  quorumRecovery: {
    script: "galera-without.sh",
    lost: "off",
    dataLossWarning:
      "Writes that the lost nodes acknowledged after this node lost contact with them are missing. If all nodes lost power together, the writer's last transactions may be missing.",
  },
  tls: { keyKind: "ed25519", restartsOnRotation: true },
  slowQueryLog: { unit: "galera-slow-queries" },
  witness: GALERA_WITNESS,
  dumpFormat: MARIADB_DUMP,
  bootstrapScript: "galera-founding.sh",
  parseStatus: (facts) => {
    if (facts.size === 0) return undefined;
    const value = (name: string): string => facts.get(`wsrep_${name}`) ?? "";
    const wanted = [
      { what: "state", expected: SYNCED_WSREP_STATE, found: value("local_state_comment") },
      { what: "component", expected: SYNCED_CLUSTER_STATUS, found: value("cluster_status") },
    ];
    const problems = wanted.filter(({ expected, found }) => found !== expected);
    if (problems.length === 0 && value("ready") !== SYNCED_WSREP_READY)
      problems.push({ what: "ready", expected: SYNCED_WSREP_READY, found: value("ready") });
    const cluster = value("cluster_state_uuid");
    const waiting = Number(value("local_recv_queue"));
    const [tls, version, pendingRestart] = ["tls", "version", "restart"].map((each) => facts.get(each));
    const unreplicated = parseUnreplicatedTables(facts.get("unreplicated") ?? "");
    const tablesWithoutPrimaryKey = [...facts]
      .filter(([key]) => key.startsWith("no-primary-key-"))
      .map(([, name]) => ({ name, fix: `ALTER TABLE ${name} ${ADD_PRIMARY_KEY_SQL}` }));
    return {
      problems,
      drift: [
        ...findAccountDrift(facts),
        ...(tls ? [{ what: "TLS", expected: "as pushed", found: tls }] : []),
        ...(version
          ? [{ what: "its tables", expected: "upgraded to the running MariaDB version", found: version }]
          : []),
      ],
      ...(waiting > FLOW_CONTROL_LIMIT * Math.sqrt(Number(value("cluster_size"))) && {
        warning: {
          what: "replication",
          expected: "no backlog",
          found: `${waiting} transactions are waiting to be applied`,
          hint: "this node slows down all writes: check its load, its disk and its locks (SHOW PROCESSLIST)",
        },
      }),
      ...(pendingRestart && { pendingRestart }),
      ...(unreplicated.length > 0 && { unreplicated }),
      ...(tablesWithoutPrimaryKey.length > 0 && { tablesWithoutPrimaryKey }),
      ...(facts.has("schema") && { tableChecksums: parseTableChecksums(facts.get("schema")!) }),
      ...(!EMPTY_CLUSTER_UUID_PATTERN.test(cluster) && { cluster }),
      // Do not count the witness (garbd), which appears as an empty entry in wsrep_incoming_addresses.
      dataNodeCount: Number(value("cluster_size")) - Number(/^,|,,|,$/.test(value("incoming_addresses"))),
    };
  },
};

const decodeHexName = (hex: string): string => Buffer.from(hex, "hex").toString();

function parseTableChecksums(text: string): Map<string, string> {
  const tables = [...text.matchAll(/(\w+):(\w+):(\d+)/g)];
  return new Map(tables.map(([, database, table, sum]) => [[database!, table!].map(decodeHexName).join("."), sum!]));
}

/**
 * Parses the tables that Galera does not replicate. on-demand/inspect.sh prints ENGINE:ROWS:DATABASE:TABLE for each
 * table, with the names in hexadecimal
 */
function parseUnreplicatedTables(text: string): UnreplicatedTable[] {
  return [...text.matchAll(/(\w+):(\d+):(\w+):(\w+)/g)].map(([, storage, rows, ...hex]) => {
    const names = hex.map(decodeHexName);
    const args = names.map(quoteIfNeeded).join(" ");
    const fix = args.endsWith("_unreplicated")
      ? "this is the original of a converted table: merge any rows that you still need, then drop it"
      : `do not use ALTER TABLE, which loses the rows. On this node, run: sudo ${SERVER_SCRIPTS_DIR}/galera-convert.sh ${args}`;
    return { name: names.join("."), storage: storage!, rows: Number(rows), fix: `${fix} (docs/databases.md)` };
  });
}
