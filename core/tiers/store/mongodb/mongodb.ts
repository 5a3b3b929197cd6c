import { docs, wholeNumber } from "../../../base/fields";
import { file } from "../../../base/file";
import { renderSandbox } from "../../../base/confinement";
import type { Store } from "../store";
import { type VendorRepository, vendorEffects, vendorKeys } from "../vendor";
import { BACKUP_KEY_EFFECTS, BACKUP_KEYS } from "../backup";

const PORT = 27017;
const FOLDER = "/etc/mongodb-ha-cluster";

const vendor: VendorRepository = {
  package: "mongodb-org-server",
  url: "https://repo.mongodb.org/apt/debian",
  suite: "bookworm/mongodb-org/8.0",
  versions: { pattern: /^8\.0\.(0|[1-9]\d*)$/, description: "a version of MongoDB 8.0", example: "8.0.23" },
  keyUrl: "https://pgp.mongodb.com/server-8.0.asc",
  forbidsDowngrade: false,
};

const keys = {
  ...BACKUP_KEYS,
  ...vendorKeys(vendor),
  downAfter: wholeNumber("a number of milliseconds", 1000, 30_000, 2000)
    .default(2000)
    .register(docs, {
      description:
        "Milliseconds after which an unresponsive primary is [replaced](mongodb.md#failover), or half this time if only the load balancer cannot reach it",
    }),
};

/** `{ hello: 1, $db: "admin" }` in MongoDB's wire protocol. It requires no login. */
const HELLO = [
  "34000000 01000000 00000000 dd070000", // 52 bytes, request 1, not a response, OP_MSG
  "00000000 00 1f000000", // no flags, one document, of 31 bytes
  `10 ${hex("hello\0")} 01000000`,
  `02 ${hex("$db\0")} 06000000 ${hex("admin\0")} 00`,
]
  .join("")
  .replaceAll(" ", "");

/** A replica set with one primary and two secondaries. By default, a write is acknowledged once two members have it on disk. */
export const mongodb: Store<typeof keys> = {
  title: "MongoDB",
  keys,
  flavorNote: "x86-64 processors must support AVX",
  effects: {
    ...BACKUP_KEY_EFFECTS,
    ...vendorEffects(vendor),
    downAfter: { effect: "reload", details: "Updating the first MongoDB server applies the new `downAfter` timeout to the whole replica set" },
  },
  addressRow: 1,
  port: PORT,
  peerPorts: [{ port: PORT, why: "replication and elections of MongoDB" }],
  check: [{ binary: true, send: HELLO, expect: [`08${hex("isWritablePrimary\0")}01`] }],
  serversPassingCheck: "writer",
  needsMajority: true,
  passwords: true,
  restartsForPasswords: true,
  userPerPassword: true,
  passwordsNeedAll: true,
  vendor,
  facts: ({ downAfter }) => `DOWN_AFTER=${downAfter}\n`,
  files: (_, address, memberAddresses) => [
    file(`${FOLDER}/mongod.conf`, renderServer(address, memberAddresses)),
    file("/etc/systemd/system/mongod.service", UNIT),
  ],
  daemons: [{ unit: "mongod.service", runs: "always", configPaths: /\/mongod\.(conf|service)$/, since: "main" }],
  // A failover takes `downAfter` to detect the failure, and as long again while the next primary waits for the old
  // primary's vote and last writes.
  failover: ({ downAfter }) => ({
    seconds: downAfter / 400 + 3,
    keepsAcknowledgedWrites: true,
    stepDownSeconds: downAfter / 2000,
  }),
  packages: [vendor.package, "python3-pymongo"],
};

function hex(text: string): string {
  return Buffer.from(text).toString("hex");
}

function renderServer(address: string, memberAddresses: readonly string[]): string {
  return `net:
  bindIp: ${address}
  port: ${PORT}
  unixDomainSocket: { enabled: false }
storage:
  dbPath: /var/lib/mongodb
replication:
  replSetName: ha-cluster
security:
  keyFile: ${FOLDER}/keys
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

const UNIT = `[Unit]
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
ExecStart=/usr/bin/mongod --config ${FOLDER}/mongod.conf
Restart=always
RestartSec=1
CapabilityBoundingSet=
${renderSandbox()}
[Install]
WantedBy=multi-user.target
`;
