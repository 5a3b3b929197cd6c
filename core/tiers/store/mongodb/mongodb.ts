import { docs, wholeNumber } from "../../../base/fields.ts";
import { file } from "../../../base/file.ts";
import { renderSystemdSandbox } from "../../../base/confinement.ts";
import { type Store } from "../store.ts";
import { type VendorRepository, buildAptRepositorySchemaFields } from "../vendor.ts";
import { STORE_BACKUP_SCHEMA_FIELDS } from "../backup.ts";

const PORT = 27017;
const CONFIG_DIRECTORY = "/etc/mongodb-ha-cluster";

const MONGODB_APT_REPOSITORY: VendorRepository = {
  package: "mongodb-org-server",
  url: "https://repo.mongodb.org/apt/debian",
  suite: "bookworm/mongodb-org/8.0",
  versions: {
    pattern: /^8\.0\.(0|[1-9]\d*)$/,
    description: "a version of MongoDB 8.0",
    limits: "`8.0.N`",
    example: "8.0.23",
  },
  keyUrl: "https://pgp.mongodb.com/server-8.0.asc",
  forbidsDowngrade: false,
};

const MONGODB_SETTING_SCHEMAS = {
  ...STORE_BACKUP_SCHEMA_FIELDS,
  ...buildAptRepositorySchemaFields(MONGODB_APT_REPOSITORY),
  downAfter: wholeNumber("a number of milliseconds", 1000, 30_000, 10_000).default(10_000).register(docs, {
    description: "Milliseconds after which an unresponsive primary is replaced",
    effect: "reload",
  }),
};

/** `{ hello: 1, $db: "admin" }` in MongoDB's wire protocol. It requires no login. */
const HELLO_COMMAND_HEX = [
  "34000000 01000000 00000000 dd070000", // 52 bytes, request 1, not a response, OP_MSG
  "00000000 00 1f000000", // no flags, one document, of 31 bytes
  `10 ${encodeHex("hello\0")} 01000000`,
  `02 ${encodeHex("$db\0")} 06000000 ${encodeHex("admin\0")} 00`,
]
  .join("")
  .replaceAll(" ", "");

/** A replica set with one primary and two secondaries. By default, a write is acknowledged once two members have it on disk. */
export const mongodb: Store<typeof MONGODB_SETTING_SCHEMAS> = {
  title: "MongoDB",
  settingSchemas: MONGODB_SETTING_SCHEMAS,
  addressBlockIndex: 1,
  port: PORT,
  peerPorts: [{ port: PORT, why: "replication and elections of MongoDB" }],
  healthCheckSteps: [{ binary: true, send: HELLO_COMMAND_HEX, expect: [`08${encodeHex("isWritablePrimary\0")}01`] }],
  serversPassingCheck: "writer",
  needsMajority: true,
  usesPasswords: true,
  restartsOnPasswordChange: true,
  userPerPassword: true,
  passwordRotationNeedsAllServers: true,
  vendorAptRepository: MONGODB_APT_REPOSITORY,
  debianLimit: { newest: 12, reason: "MongoDB is unsupported, because ha-cluster installs its packages for Debian 12" },
  renderScriptSettings: ({ downAfter }) => `DOWN_AFTER=${downAfter}\n`,
  renderConfigFiles: (_, address, memberAddresses) => [
    file(`${CONFIG_DIRECTORY}/mongod.conf`, renderMongodConfig(address, memberAddresses)),
    file("/etc/systemd/system/mongod.service", SYSTEMD_UNIT_TEXT),
  ],
  monitoredDataFolder: "/var/lib/mongodb",
  daemons: [
    {
      unit: "mongod.service",
      runMode: "always",
      configPaths: /\/mongod\.(conf|service)$/,
      configLoadedAtStartOf: "main",
    },
  ],
  // A failover takes `downAfter` to detect the failure, and as long again while the next primary waits for the old
  // primary's vote and last writes.
  failover: ({ downAfter }) => ({
    seconds: downAfter / 400 + 3,
    keepsAcknowledgedWrites: true,
    // Each test write imports pymongo. Five imports a second can overload a small server, so that every write times out.
    writeIntervalMs: 1000,
    stepDownSeconds: downAfter / 2000,
  }),
  packages: [MONGODB_APT_REPOSITORY.package, "python3-pymongo"],
};

function encodeHex(text: string): string {
  return Buffer.from(text).toString("hex");
}

function renderMongodConfig(address: string, memberAddresses: readonly string[]): string {
  return `net:
  bindIp: ${address}
  port: ${PORT}
  unixDomainSocket: { enabled: false }
storage:
  dbPath: /var/lib/mongodb
replication:
  replSetName: ha-cluster
security:
  keyFile: ${CONFIG_DIRECTORY}/keys
  clusterIpSourceAllowlist: [${memberAddresses.join(", ")}]
# Without this and the next, each check of a load balancer is three lines.
systemLog:
  quiet: true
setParameter:
  enableDetailedConnectionHealthMetricLogLines: false
  enableLocalhostAuthBypass: false
  # Otherwise it waits 15 s for clients to leave, of which a secondary has none.
  shutdownTimeoutMillisForSignaledShutdown: 2000
`;
}

const SYSTEMD_UNIT_TEXT = `[Unit]
Description=MongoDB
After=network-online.target
Wants=network-online.target
StartLimitIntervalSec=0

[Service]
User=mongodb
Group=mongodb
UMask=0077
StateDirectory=mongodb
StateDirectoryMode=0700
LimitNOFILE=64000
TasksMax=infinity
ExecStart=/usr/bin/mongod --config ${CONFIG_DIRECTORY}/mongod.conf
Restart=always
RestartSec=1
CapabilityBoundingSet=
${renderSystemdSandbox()}
[Install]
WantedBy=multi-user.target
`;
