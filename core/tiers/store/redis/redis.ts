import { docs, wholeNumber, booleanSchema } from "../../../base/fields.ts";
import { SERVER_SCRIPTS_DIR, file } from "../../../base/file.ts";
import { renderSystemdSandbox } from "../../../base/confinement.ts";
import { type Store, STORE_ACCEPTED_PASSWORDS_FILE, STORE_SETTINGS_FILE, STORE_SECRETS_FILE } from "../store.ts";
import { STORE_BACKUP_SCHEMA_FIELDS } from "../backup.ts";
import { REDIS_LOGIN_FILTER } from "./loginFilter.ts";

const PORT = 6379;
const SENTINEL_PORT = 26379;
const SENTINEL_CONFIG = "/etc/redis-ha-cluster/sentinel.conf";
const DATA_DIRECTORY = "/var/lib/redis";

const REDIS_SETTING_SCHEMAS = {
  ...STORE_BACKUP_SCHEMA_FIELDS,
  cache: booleanSchema().default(false).register(docs, {
    description:
      "If `true`, a full Redis evicts the least recently used keys, and it syncs once a second. Otherwise it rejects writes when full, and syncs each",
    effect: "restart: Writes fail for 1 to 2 s, possibly plus `downAfter`",
  }),
  downAfter: wholeNumber("a number of milliseconds", 500, 30_000, 5000).default(5000).register(docs, {
    description: "Milliseconds after which an unresponsive primary is replaced. It must exceed your slowest command",
    effect: "handover",
  }),
};

/**
 * The Redis data store: one primary and two replicas, each with a Sentinel. Replication is asynchronous: see
 * docs/databases.md for what can be lost.
 */
export const redis: Store<typeof REDIS_SETTING_SCHEMAS> = {
  title: "Redis",
  settingSchemas: REDIS_SETTING_SCHEMAS,
  addressBlockIndex: 0,
  port: PORT,
  peerPorts: [
    { port: PORT, why: "replication of Redis" },
    { port: SENTINEL_PORT, why: "Sentinels agree on the writer" },
  ],
  // The health check also requires a connected replica. A former primary that was frozen or partitioned reports
  // "master" until the Sentinels reconfigure it, but it has no replica.
  healthCheckSteps: [
    { send: "AUTH check none", expect: ["^[+]OK"] },
    { send: "INFO replication", expect: ["role:master", "min_slaves_good_slaves:[1-9]"] },
  ],
  pingCommand: "PING",
  checkTimeoutSeconds: ({ downAfter }) => downAfter / 1000,
  serversPassingCheck: "writer",
  needsMajority: true,
  usesPasswords: true,
  loginFilter: REDIS_LOGIN_FILTER,
  renderConfigFiles: ({ cache }, address) => [
    file("/etc/redis-ha-cluster/redis.conf", renderRedisConfig(address, cache)),
    file(
      "/etc/systemd/system/redis-sentinel.service",
      renderRedisSystemdUnit("sentinel", `${DATA_DIRECTORY}/sentinel.conf --sentinel`, 1000),
    ),
  ],
  // A push applies the timers in these files at run time. Any other line takes effect at the daemon's next start.
  renderReloadedFiles: ({ downAfter }, address) => [
    file(SENTINEL_CONFIG, renderSentinelConfig(address, downAfter)),
    // The restart is delayed, because a writer that returns during its failover would accept writes that are then lost.
    file(
      "/etc/systemd/system/redis-server.service",
      renderRedisSystemdUnit("server", `${DATA_DIRECTORY}/redis.conf`, downAfter + 4000),
    ),
  ],
  daemons: [
    {
      unit: "redis-server.service",
      runMode: "always",
      configPaths: /\/redis\.conf$/,
      configLoadedAtStartOf: "main",
    },
    {
      unit: "redis-sentinel.service",
      runMode: "always",
      configPaths: /sentinel\.service$/,
      configLoadedAtStartOf: "main",
    },
  ],
  failover: ({ downAfter }) => ({
    seconds: downAfter / 1000 + 3,
    keepsAcknowledgedWrites: false,
    stepDownSeconds: downAfter / 2000,
  }),
  supportedDebianUpgrade: {
    from: "12",
    to: "13",
    guide: "docs/upgrade.md",
    warning: "The older version cannot read its data, so the only way to roll back is to restore a backup",
  },
  packages: ["redis-server", "redis-tools"],
};

function renderRedisConfig(address: string, cache: boolean): string {
  return `bind ${address}
port ${PORT}
supervised systemd
appendonly yes
appendfsync ${cache ? "everysec" : "always"}
save ""
maxmemory-policy ${cache ? "allkeys-lru" : "noeviction"}
# A writer that is cut off from the others stops taking writes. Replicas answer once a second.
min-replicas-to-write 1
min-replicas-max-lag 2
repl-backlog-size 16mb
repl-diskless-sync-delay 0
masteruser peer
`;
}

function renderSentinelConfig(address: string, downAfter: number): string {
  return `bind ${address}
port ${SENTINEL_PORT}
supervised systemd
# Only the other servers of Redis reach this port (/etc/nftables.conf).
protected-mode no
sentinel down-after-milliseconds writer ${downAfter}
# After an election that nobody won they wait twice as long.
sentinel failover-timeout writer 3000
sentinel parallel-syncs writer 2
sentinel auth-user writer peer
sentinel client-reconfig-script writer ${SERVER_SCRIPTS_DIR}/redis-follow.sh
`;
}

/**
 * Renders the systemd unit of Redis or Sentinel. Both daemons rewrite their configuration at runtime, so
 * redis-configure.sh merges the deployed configuration with their saved changes.
 */
function renderRedisSystemdUnit(daemon: string, start: string, restartMilliseconds: number): string {
  return `[Unit]
Description=Redis (${daemon})
After=network-online.target
Wants=network-online.target
StartLimitIntervalSec=0

[Service]
Type=notify
User=redis
Group=redis
UMask=0077
LimitNOFILE=16384
EnvironmentFile=${STORE_SETTINGS_FILE}
EnvironmentFile=${STORE_SECRETS_FILE}
EnvironmentFile=-${STORE_ACCEPTED_PASSWORDS_FILE}
ExecStartPre=${SERVER_SCRIPTS_DIR}/redis-configure.sh ${daemon}
ExecStart=/usr/bin/redis-server ${start}
${daemon === "server" ? `ExecStartPost=${SERVER_SCRIPTS_DIR}/redis-return.sh\n` : ""}TimeoutStartSec=infinity
Restart=always
RestartSec=${restartMilliseconds}ms
CapabilityBoundingSet=
${renderSystemdSandbox()}
[Install]
WantedBy=multi-user.target
`;
}
