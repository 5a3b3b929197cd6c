import { RELEASE_PORT } from "../../config/spec";
import type { DatabaseCluster } from "../../tiers/database/cluster";
import { engineOf } from "../../tiers/database/engines";
import type { PlannedAppServer } from "../../plan/plan";
import { type ConfigFile, file, SCRIPTS } from "../../base/file";
import { confined } from "../../base/confinement";
import { DATABASE_CA_FILE, DATABASE_PASSWORD_FILE } from "./environment";
import { KEEP_FILE, MIGRATE_FILE, RELEASE_FILE } from "../../tiers/app/release";
import { runtimeOf } from "../../tiers/app/runtimes";
import { hasTls } from "../../tiers/database/tls";
import { AGENT_UNIT } from "../../tiers/app/agent";

/** systemd unit of the application. Its description tells the machine's scripts the runtime; see node/role-app-server.sh. */
export function renderAppUnit(app: PlannedAppServer, database?: DatabaseCluster): string {
  const { unit = "", type, start } = runtimeOf(app).service;
  return `[Unit]
Description=Application (${app.runtime})
After=network-online.target
Wants=network-online.target
# After a power cut databases come later than applications, and some of those don't start without.
StartLimitIntervalSec=0
${unit}
[Service]
Type=${type}
User=www-data
Group=www-data
EnvironmentFile=/etc/ha-cluster/app.env
EnvironmentFile=/etc/ha-cluster/secrets/app.env
${start(database?.engine)}Restart=on-failure
RestartSec=2
${confined()}
[Install]
WantedBy=multi-user.target
`;
}

/**
 * What systemd itself does with a daemon that runs: no reason to restart it. One process that the kernel ends for want of memory is made
 * anew by its parent; by default systemd would end all of them.
 */
export const APP_SUPERVISION = file(
  "/etc/systemd/system/app.service.d/supervision.conf",
  `[Service]
OOMPolicy=continue
`,
);

/** Environment of the application, but for its password. Of a database that somebody else runs it is told by the customer's own variables. */
export function renderAppEnvironment(app: PlannedAppServer, database: DatabaseCluster | undefined): string {
  return `LISTEN_ADDRESS=${app.internal}
LISTEN_PORT=${app.port}
SERVER_NAME=${app.hostname}
DATACENTER=${app.datacenter}
${database ? renderDatabase(database) : ""}${app.readsPasswordFile ? `DATABASE_PASSWORD_FILE=${DATABASE_PASSWORD_FILE}\n` : ""}`;
}

function renderDatabase(cluster: DatabaseCluster): string {
  const { variables, loginOf } = engineOf(cluster);
  const all = {
    DATABASE_HOST: cluster.address,
    DATABASE_PORT: cluster.port,
    ...(cluster.readPort !== undefined && { DATABASE_READ_PORT: cluster.readPort }),
    DATABASE_NAME: cluster.database,
    // Else it comes with the password.
    ...(!loginOf && { DATABASE_USER: cluster.user }),
    ...(hasTls(cluster, "used") && { DATABASE_CA_FILE }),
    ...variables,
  };
  return Object.entries(all)
    .map(([name, value]) => `${name}=${value}\n`)
    .join("");
}

/** Internal addresses of the other servers of its group: who is asked for the running release, and who is given it. */
export function renderNeighbours(app: PlannedAppServer): string {
  return app.neighbours.map((address) => `${address}\n`).join("");
}

/** What a server is told to run and to keep, and, of a group one, to do before; see node/follow-release.sh. */
export function releaseFiles({ release, migrates, migrate, keepReleases }: PlannedAppServer): ConfigFile[] {
  const kept = keepReleases === undefined ? [] : [file(KEEP_FILE, `${keepReleases}\n`)];
  if (release === undefined) return kept;
  const first = migrates ? [file(MIGRATE_FILE, `${migrate}\n`)] : [];
  return [file(RELEASE_FILE, `${release}\n`), ...first, ...kept];
}

/** What speaks to neighbours and to load balancers for the application. */
export function helpingUnits(app: PlannedAppServer): ConfigFile[] {
  return [
    file("/etc/systemd/system/app-release.socket", renderReleaseSocket(app)),
    file("/etc/systemd/system/app-release@.service", renderReleaseService(`${SCRIPTS}/give-release.sh`)),
    AGENT_UNIT,
  ];
}

/** The limits keep askers that never come to their end from keeping the others away. */
function renderReleaseSocket(app: PlannedAppServer): string {
  return `[Unit]
Description=Running release, for the other servers of the group

[Socket]
ListenStream=${app.internal}:${RELEASE_PORT}
FreeBind=true
Accept=yes
MaxConnections=32
MaxConnectionsPerSource=4
# By default systemd stops a socket for good that is asked more than 200 times in 2 s (systemd.socket(5)).
TriggerLimitIntervalSec=0
${app.host ? renderAllowed(app) : ""}
[Install]
WantedBy=sockets.target
`;
}

/** What the firewall does on machines that are made. A push asks by the server's own address. */
function renderAllowed({ internal, neighbours }: PlannedAppServer): string {
  return `IPAddressDeny=any\nIPAddressAllow=${[internal, ...neighbours].join(" ")}\n`;
}

/** As root, who can read a release whoever owns its files; but it can do nothing else, and sees no secret. */
export function renderReleaseService(script: string): string {
  return `[Unit]
Description=Running release, for another server of the group
CollectMode=inactive-or-failed

[Service]
ExecStart=${script}
StandardInput=socket
StandardError=journal
RuntimeMaxSec=600
CapabilityBoundingSet=CAP_DAC_READ_SEARCH
${confined({ ProtectSystem: "strict" })}InaccessiblePaths=-/etc/ha-cluster/secrets
`;
}
