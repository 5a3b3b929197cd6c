import { docs, wholeNumber } from "../../../base/fields.ts";
import { SERVER_SCRIPTS_DIR, file } from "../../../base/file.ts";
import { renderSystemdSandbox } from "../../../base/confinement.ts";
import { type Store, STORE_ACCEPTED_PASSWORDS_FILE, STORE_SETTINGS_FILE, STORE_SECRETS_FILE } from "../store.ts";
import { type VendorRepository, buildAptRepositorySchemaFields } from "../vendor.ts";
import { STORE_BACKUP_SCHEMA_FIELDS } from "../backup.ts";

const DEFAULT_VERSION = "9.5.0";
const PORT = 9200;
const TRANSPORT_PORT = 9300;
const CONFIG_DIRECTORY = "/etc/elasticsearch-ha-cluster";

/** The start of the Basic credentials of the servers' own users, `peer-HASH`. Later characters depend on the hash. */
const PEER_USER_BASE64_PREFIX = Buffer.from("peer-").toString("base64").slice(0, 6);

const ELASTICSEARCH_APT_REPOSITORY: VendorRepository = {
  package: "elasticsearch",
  url: "https://artifacts.elastic.co/packages/MAJOR.x/apt",
  suite: "stable",
  versions: {
    pattern: /^(8\.19|9\.([5-9]|[1-9]\d))\.(0|[1-9]\d*)$/,
    description: "a version of Elasticsearch 8.19, or of 9.5 or a later 9.x",
    limits: "`8.19.N`, or `9.M.N` from 9.5",
    example: DEFAULT_VERSION,
  },
  defaultVersion: DEFAULT_VERSION,
  keyUrl: "https://artifacts.elastic.co/GPG-KEY-elasticsearch",
  forbidsDowngrade: true,
};

const ELASTICSEARCH_SETTING_SCHEMAS = {
  ...STORE_BACKUP_SCHEMA_FIELDS,
  ...buildAptRepositorySchemaFields(ELASTICSEARCH_APT_REPOSITORY),
  downAfter: wholeNumber("a number of milliseconds", 1000, 30_000, 3000).default(3000).register(docs, {
    description:
      "Milliseconds after which an unresponsive node is removed, or a third of that (at least 1 s) if it answers no pings. It must exceed the longest garbage collection",
    effect: "restart",
  }),
};

/** The Elasticsearch cluster definition: three nodes that each have all node roles and accept any request. */
export const elasticsearch: Store<typeof ELASTICSEARCH_SETTING_SCHEMAS> = {
  title: "Elasticsearch",
  settingSchemas: ELASTICSEARCH_SETTING_SCHEMAS,
  addressBlockIndex: 2,
  port: PORT,
  peerPorts: [
    { port: PORT, why: "a server asks the others before it stops" },
    { port: TRANSPORT_PORT, why: "shards and elections of Elasticsearch" },
  ],
  // The health of an empty index pattern is red only on a node without a master, so a lost index takes no node out of
  // rotation.
  healthCheckSteps: [
    {
      send: "GET /_cluster/health/no-such-index-*?local=true&wait_for_status=green&timeout=0s HTTP/1.0\\r\\n",
      expect: ["^HTTP/1...200"],
    },
  ],
  serversPassingCheck: "all",
  needsMajority: true,
  usesPasswords: true,
  loginFilter: {
    mode: "http",
    rules: [`http-request deny if { req.fhdr(authorization) -m sub ${PEER_USER_BASE64_PREFIX} }`],
  },
  userPerPassword: true,
  passwordRotationNeedsAllServers: true,
  vendorAptRepository: ELASTICSEARCH_APT_REPOSITORY,
  renderConfigFiles: ({ downAfter }, address) => [
    file(`${CONFIG_DIRECTORY}/elasticsearch.yml`, renderElasticsearchConfig(address, downAfter)),
    file(`${CONFIG_DIRECTORY}/roles.yml`, SECURITY_ROLES_YAML),
    file(`${CONFIG_DIRECTORY}/log4j2.properties`, LOG4J_CONFIG),
    file("/etc/systemd/system/elasticsearch.service", SYSTEMD_UNIT_TEXT),
  ],
  daemons: [
    {
      unit: "elasticsearch.service",
      runMode: "always",
      configPaths: /\/(elasticsearch\.(yml|service)|roles\.yml|log4j2\.properties)$/,
      configLoadedAtStartOf: "main",
    },
  ],
  failover: ({ downAfter }) => ({
    seconds: downAfter / 500 + 3,
    keepsAcknowledgedWrites: true,
    closesDeadConnections: { port: TRANSPORT_PORT, seconds: Math.max(Math.ceil(downAfter / 300) / 10, 1) },
  }),
  packages: [ELASTICSEARCH_APT_REPOSITORY.package, "curl", "python3-cryptography"],
};

function renderElasticsearchConfig(address: string, downAfter: number): string {
  // Shorten Elasticsearch's fault detection. The default is three checks of 10 s each, during which every request that
  // needs a shard of the unreachable node hangs.
  const checks = ["leader", "follower"].map(
    (of) => `cluster.fault_detection.${of}_check: { interval: 250ms, timeout: ${downAfter}ms, retry_count: 1 }\n`,
  );
  return `cluster.name: ha-cluster
node.name: ${address}
network.host: ${address}
http.port: ${PORT}
transport.port: ${TRANSPORT_PORT}
path.data: /var/lib/elasticsearch
path.logs: /var/log/elasticsearch
# It needs a licence, and keeps a node from starting on processors that it does not like.
xpack.ml.enabled: false
${checks.join("")}# A new master's first word goes to the former one too, and until that is given up nothing else happens.
cluster.publish.timeout: ${downAfter}ms
xpack.security:
  enabled: true
  autoconfiguration.enabled: false
  authc.anonymous: { roles: check, authz_exception: false }
  # All servers have one key, see elasticsearch-configure.py.
  transport.ssl:
    enabled: true
    verification_mode: certificate
    key: peer.key
    certificate: peer.crt
    certificate_authorities: peers.crt
`;
}

/** Elasticsearch's roles.yml. The application role cannot change cluster settings, voting members or users. */
const SECURITY_ROLES_YAML = `check:
  cluster: ["cluster:monitor/health"]
app:
  cluster: [monitor, manage_index_templates, manage_ilm, manage_pipeline]
  indices: [{ names: ["*"], privileges: [all] }]
`;

const LOG4J_CONFIG = `appender.journal.type = Console
appender.journal.name = journal
appender.journal.layout.type = PatternLayout
appender.journal.layout.pattern = [%p][%c{1.}] [%node_name]%marker %m%n
rootLogger.level = info
rootLogger.appenderRef.journal.ref = journal
`;

const SYSTEMD_UNIT_TEXT = `[Unit]
Description=Elasticsearch
After=network-online.target
Wants=network-online.target
StartLimitIntervalSec=0

[Service]
User=elasticsearch
Group=elasticsearch
UMask=0077
StateDirectory=elasticsearch
StateDirectoryMode=0700
LogsDirectory=elasticsearch
RuntimeDirectory=elasticsearch
LimitNOFILE=65535
LimitNPROC=4096
TasksMax=infinity
EnvironmentFile=${STORE_SETTINGS_FILE}
EnvironmentFile=${STORE_SECRETS_FILE}
EnvironmentFile=-${STORE_ACCEPTED_PASSWORDS_FILE}
EnvironmentFile=-/var/lib/ha-cluster/elasticsearch-founds
Environment=ES_PATH_CONF=/run/elasticsearch
# The package's scripts read that, and it leads them to the configuration which its installation has made up.
BindReadOnlyPaths=/dev/null:/etc/default/elasticsearch
ExecStart=${SERVER_SCRIPTS_DIR}/elasticsearch-configure.py start
# The launcher ends the others in their order.
KillMode=mixed
SuccessExitStatus=143
Restart=always
RestartSec=1
CapabilityBoundingSet=
${renderSystemdSandbox({ SystemCallFilter: "@system-service seccomp" })}
[Install]
WantedBy=multi-user.target
`;
