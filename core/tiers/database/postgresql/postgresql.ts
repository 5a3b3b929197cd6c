import { createHash } from "node:crypto";
import { docs, wholeNumber, booleanSchema } from "../../../base/fields.ts";
import { NO_CONFIG_FILES_PATTERN } from "../../daemon.ts";
import type { DatabaseEngine } from "../engine.ts";
import { DATABASE_TLS_SETTING } from "../tls.ts";
import { LOCALE_HEADER, POSTGRESQL_DUMP } from "./dump.ts";
import { EXTENSION_SETTING_DEFINITIONS } from "./extensions.ts";
import {
  DEFAULT_MAX_CONNECTIONS,
  ETCD_TLS_FOLDER,
  ETCD_UNIT_PATH,
  FAILOVER_UNIT_NAME,
  FAILOVER_UNIT_PATH,
  PATRONI_MIN_TTL,
  PATRONI_TEMPLATE,
  PATRONI_UNIT,
  POSTGRESQL_PARAMETERS_FILE,
  POSTGRESQL_PORTS,
  renderPostgresqlFiles,
  type PostgresqlSettings,
  TLS_FOLDER,
  WATCHDOG_DROP_IN,
  ETCD_WITNESS,
} from "./postgresqlFiles.ts";
import { POSTGRESQL_SETTING_RULES } from "./settingRules.ts";
import { findAccountDrift } from "../users/users.ts";

const DEFAULT_POSTGRESQL_SETTINGS: PostgresqlSettings = {
  leaderTtl: PATRONI_MIN_TTL,
  watchdog: false,
  extensions: [],
  extensionPackages: [],
};

/**
 * The PostgreSQL engine: one primary and its standbys, managed by Patroni with a dedicated etcd. See
 * docs/databases.md.
 */
export const postgresql: DatabaseEngine = {
  title: "PostgreSQL",
  scriptConstants: {
    DEFAULT_MAX_CONNECTIONS,
    ETCD_TLS_FOLDER,
    PATRONI_TEMPLATE,
    PG_LOCALE_HEADER: LOCALE_HEADER,
    PG_TLS_FOLDER: TLS_FOLDER,
  },
  getConnectionLimit: ({ max_connections = DEFAULT_MAX_CONNECTIONS, superuser_reserved_connections = 3 }) =>
    Number(max_connections) - Number(superuser_reserved_connections),
  getIdleSeconds: () => Infinity,
  serverSettingRules: POSTGRESQL_SETTING_RULES,
  serverSettingsPath: POSTGRESQL_PARAMETERS_FILE,
  settingDefinitions: {
    tls: DATABASE_TLS_SETTING,
    strict: {
      schema: booleanSchema().register(docs, {
        description: "Whether writes wait while there is no standby; see [Durability](databases.md#durability)",
        default: "`true` with three datacenters",
        limits: "PostgreSQL only; needs three datacenters",
        effect: "reload",
      }),
      needsThreeDatacenters: "every write would block while either database is patched, resized or recreated",
    },
    leaderTtl: {
      schema: wholeNumber("a number of seconds", 7, 120, DEFAULT_POSTGRESQL_SETTINGS.leaderTtl).register(docs, {
        description:
          "Seconds after which an unresponsive primary is [replaced](databases.md#postgresql) at the latest. One that is cut off stops writing after half that",
        default: `\`${DEFAULT_POSTGRESQL_SETTINGS.leaderTtl}\``,
        limits: `PostgreSQL only; at least ${PATRONI_MIN_TTL} on Debian 13`,
        effect: "reload",
      }),
    },
    failsafe: {
      schema: booleanSchema().register(docs, {
        description: "Whether the primary accepts writes without etcd, as long as it reaches all standbys",
        default: `\`true\` if \`leaderTtl\` is ${PATRONI_MIN_TTL} or more`,
        limits: "PostgreSQL only",
        effect: "reload",
      }),
    },
    ...EXTENSION_SETTING_DEFINITIONS,
    watchdog: {
      schema: booleanSchema().register(docs, {
        description:
          "Whether a [watchdog](databases.md#postgresql) resets the primary's server when Patroni hangs or is killed",
        default: "`false`",
        limits: "PostgreSQL only",
        effect: "restart",
      }),
    },
  },
  writerSelection: "elected",
  reservedNamePattern: /^(postgres|replicator|public|none|template[01]|pg(_.*)?)$/,
  appEnvironment: { DATABASE_ENGINE: "postgresql" },
  deriveLoginName: (user, password) => `${user}_${createHash("sha256").update(password).digest("hex").slice(0, 8)}`,
  ports: {
    clients: { port: POSTGRESQL_PORTS.clients, why: "PostgreSQL by way of a load balancer" },
    // Patroni logs a traceback for each body that it cannot send, so a check that doesn't read the body uses OPTIONS.
    status: {
      port: POSTGRESQL_PORTS.patroni,
      request: "GET /primary",
      // The status is 200 for as long as a node has the leader key: before its promotion, and during its demotion.
      notWriterBody: '"role": "replica"|"state": "stopping"',
      reading: "OPTIONS /read-only?lag=16MB",
      why: "Patroni says who writes",
    },
    nodes: [
      { port: POSTGRESQL_PORTS.clients, protocol: "tcp", why: "replication of PostgreSQL" },
      { port: POSTGRESQL_PORTS.etcd, protocol: "tcp", why: "Patroni asks etcd" },
      { port: POSTGRESQL_PORTS.raft, protocol: "tcp", why: "members of etcd agree" },
    ],
  },
  trustedUsers: ["root", "postgres", "etcd"],
  renderConfigFiles: (cluster, node) =>
    renderPostgresqlFiles(cluster, node, { ...DEFAULT_POSTGRESQL_SETTINGS, ...cluster.settings }),
  staticConfigFiles: [PATRONI_UNIT],
  needsRestartForFile: (path) => [PATRONI_UNIT.path, WATCHDOG_DROP_IN.path, ETCD_UNIT_PATH].includes(path),
  services: ["patroni", "etcd"],
  dataFolder: "/var/lib/postgresql",
  daemons: [
    {
      unit: "patroni.service",
      runMode: "always",
      configPaths: /\/patroni\.service$/,
      configLoadedAtStartOf: "main",
    },
    { unit: "etcd.service", runMode: "always", configPaths: /\/etcd\.service$/, configLoadedAtStartOf: "main" },
    {
      unit: FAILOVER_UNIT_NAME,
      runMode: "always",
      configPaths: NO_CONFIG_FILES_PATTERN,
      configLoadedAtStartOf: "main",
      requiresFile: FAILOVER_UNIT_PATH,
    },
  ],
  findDebianLimit: (settings) => {
    const { leaderTtl } = { ...DEFAULT_POSTGRESQL_SETTINGS, ...settings };
    if (leaderTtl >= PATRONI_MIN_TTL) return undefined;
    return {
      key: "leaderTtl",
      newest: 12,
      reason: `Patroni does not accept a value as low as ${leaderTtl}`,
      hint: `remove this key, or set it to ${PATRONI_MIN_TTL} or more`,
    };
  },
  getFailoverGuarantee: (settings) => {
    const { leaderTtl, watchdog } = { ...DEFAULT_POSTGRESQL_SETTINGS, ...settings };
    return {
      // After `leaderTtl`, etcd expires the leader lock (0.5 s), the standby notices (1 s), waits for the old primary's
      // status (2 s) and for the other standby (2 s), and is promoted (1 s). Two health checks (0.7 s) and the next test
      // write (0.2 s) follow.
      seconds: leaderTtl + 8,
      keepsAcknowledgedWrites: true,
      stepDownSeconds: leaderTtl / 2,
      ...(watchdog && { watchdogSettingName: "database.watchdog" }),
    };
  },
  // The server package's name contains its major version, so libpq5, which is built from the same source, stands in for
  // it.
  packages: ["libpq5", "patroni", "etcd-server"],
  heldPackages: ["^postgresql", "^libpq5$", "^patroni$", "^etcd-"],
  supportedDebianUpgrade: {
    from: "12",
    to: "13",
    guide: "docs/upgrade.md",
    warning:
      "The first upgraded server stays empty until `ha-cluster upgrade-database` copies the data. Once a second one is recreated, the only way to roll back is to restore a backup",
    needsCopy: true,
  },
  replicateTableSql: "ALTER TABLE … SET LOGGED",
  quorumRecovery: {
    script: "postgresql-promote.sh",
    lost: "deleted",
    dataLossWarning: "Unless this node was the writer, the last commits may be missing.",
  },
  // libpq binds a SCRAM login to the digest of the certificate's signature, and Ed25519 has none.
  tls: { keyKind: "ecdsa", restartsOnRotation: false },
  // Patroni puts only one space after the severity.
  slowQueryLog: { unit: "patroni", filter: { message: "[A-Z]:  ", slowQuery: /LOG: {2}duration: / } },
  witness: ETCD_WITNESS,
  dumpFormat: POSTGRESQL_DUMP,
  bootstrapScript: "postgresql-founding.sh",
  parseStatus: (facts) => {
    if (facts.size === 0) return undefined;
    const [cluster, lacking, watchdog, tls] = ["cluster", "lacking", "watchdog", "tls"].map((each) => facts.get(each));
    const [parameters, extensions, pendingRestart] = ["parameters", "extensions", "restart"].map((each) =>
      facts.get(each),
    );
    return {
      problems: Object.entries({ PostgreSQL: ["primary", "standby"], etcd: ["votes"] })
        .map(([what, healthy]) => ({ what, healthy, found: facts.get(what) ?? "does not answer" }))
        .filter(({ healthy, found }) => !healthy.includes(found))
        .map(({ what, healthy, found }) => ({ what, expected: healthy.join(" or "), found })),
      drift: [
        ...findAccountDrift(facts),
        ...(tls ? [{ what: "TLS", expected: "as pushed", found: tls }] : []),
        ...(parameters ? [{ what: "database.settings", expected: "as pushed", found: `changed: ${parameters}` }] : []),
        ...(extensions ? [{ what: "database.extensions", expected: "created", found: `missing: ${extensions}` }] : []),
        ...(lacking
          ? [{ what: "Patroni's settings", expected: lacking, found: "different values, set manually" }]
          : []),
      ],
      ...(watchdog && {
        warning: {
          what: "watchdog",
          expected: "/dev/watchdog",
          found: watchdog,
          hint: "provide a watchdog device (docs/databases.md), or remove database.watchdog",
        },
      }),
      ...(pendingRestart && { pendingRestart }),
      ...(cluster && { cluster }),
      dataNodeCount: Number(facts.get("size") ?? 0),
    };
  },
};
