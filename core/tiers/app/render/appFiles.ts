import { RELEASE_TRANSFER_PORT } from "../../../config/spec.ts";
import type { DatabaseCluster } from "../../database/cluster.ts";
import { getDatabaseEngine } from "../../database/engines.ts";
import { findGroupAccount, type GroupAccount } from "../../database/users/groupAccounts.ts";
import type { PlannedAppServer } from "../../../plan/plan.ts";
import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import { renderSystemdSandbox } from "../../../base/confinement.ts";
import { DATABASE_CA_FILE, DATABASE_PASSWORD_FILE } from "./environment.ts";
import { renderLogRotationFiles } from "./logRotation.ts";
import { RELEASE_RETENTION_PATH, MIGRATION_COMMAND_PATH, TARGET_RELEASE_FILE } from "../release.ts";
import { getAppRuntime } from "../runtimes.ts";
import { planAppService } from "../entryPoint.ts";
import { renderAppOptionFiles } from "../optionFiles.ts";
import { renderAssetFiles } from "../assets.ts";
import { renderSmtpFiles } from "../smtp.ts";
import { DATABASE_SHARE_FILE, withWorkerSizing } from "../capacity.ts";
import { PROXIED_APP_ENVIRONMENT_FILE, PROXY_UNIT, renderProxyFiles } from "../proxy/proxyFiles.ts";
import { PROXIED_APP_ENDPOINT } from "../proxy/proxySettings.ts";
import { isTlsLevelAtLeast } from "../../database/tls.ts";
import { HAPROXY_AGENT_UNIT_FILE } from "../agent.ts";
import { CATCH_UP_UNIT_FILE } from "../catchUp.ts";
import { mustShareUploads, UPLOAD_FOLDER_LINES } from "../uploadFolders.ts";

/**
 * Renders the application's systemd unit. role-app-server.sh reads the runtime's name from the unit's `Description=`.
 */
export function renderAppUnit(app: PlannedAppServer, database?: DatabaseCluster): string {
  const isProxied = app.proxy !== undefined;
  const { unit = "", type, start } = planAppService({ ...app, ...(isProxied && PROXIED_APP_ENDPOINT) });
  const directives = start(database?.engine);
  const sized = getAppRuntime(app).hasWebServer ? directives : withWorkerSizing(directives, app.capacity);
  return `[Unit]
Description=Application (${app.runtime})
After=network-online.target
Wants=network-online.target
# After a power cut databases come later than applications, and some of those don't start without.
StartLimitIntervalSec=0
${unit}${isProxied ? `Wants=${PROXY_UNIT}\n` : ""}
[Service]
Type=${type}
User=www-data
Group=www-data
EnvironmentFile=/etc/ha-cluster/app.env
EnvironmentFile=/etc/ha-cluster/secrets/app.env
${isProxied ? `EnvironmentFile=${PROXIED_APP_ENVIRONMENT_FILE}\n` : ""}${sized}Restart=on-failure
RestartSec=2
${renderSystemdSandbox(getAppRuntime(app).sandboxOverrides)}
[Install]
WantedBy=multi-user.target
`;
}

/** Keeps the runtime's name and its number of workers out of the log of a `command`, to which neither applies. */
export function renderAppDescriptionFiles({ command }: PlannedAppServer): ConfigFile[] {
  const dropIn = file(
    "/etc/systemd/system/app.service.d/description.conf",
    "[Unit]\nDescription=Application\n\n[Service]\nEnvironment=HA_HAS_OWN_WORKERS=1\n",
  );
  return command === undefined ? [] : [dropIn];
}

/**
 * The application's out-of-memory policy. It is a separate drop-in, because systemd applies it to a running service
 * without a restart. If the kernel kills one process for lack of memory, its parent replaces it. By default, systemd
 * would stop the whole service.
 */
export const APP_OOM_POLICY_FILE = file(
  "/etc/systemd/system/app.service.d/supervision.conf",
  `[Service]
OOMPolicy=continue
`,
);

/**
 * Renders the application's environment, without secrets. The settings of an unmanaged database come from the
 * customer's own variables.
 */
export function renderAppEnvironment(app: PlannedAppServer, database: DatabaseCluster | undefined): string {
  return `LISTEN_ADDRESS=${app.internal}
LISTEN_PORT=${app.port}
SERVER_NAME=${app.hostname}
DATACENTER=${app.datacenter}
${getAppRuntime(app).renderEnvironment?.(app) ?? ""}${database ? renderDatabaseVariables(database, findGroupAccount(app)) : ""}${app.readsPasswordFile ? `DATABASE_PASSWORD_FILE=${DATABASE_PASSWORD_FILE}\n` : ""}`;
}

/** A group without an account still gets the address, at which `database.users` log in. */
function renderDatabaseVariables(cluster: DatabaseCluster, account: GroupAccount | undefined): string {
  const { appEnvironment, deriveLoginName } = getDatabaseEngine(cluster);
  const all = {
    DATABASE_HOST: cluster.address,
    DATABASE_PORT: cluster.port,
    ...(cluster.readPort !== undefined && { DATABASE_READ_PORT: cluster.readPort }),
    ...(account && { DATABASE_NAME: account.database }),
    // If the engine derives the login name, that name is stored with the password instead.
    ...(account && !deriveLoginName && { DATABASE_USER: account.user }),
    ...(isTlsLevelAtLeast(cluster, "used") && { DATABASE_CA_FILE }),
    ...appEnvironment,
  };
  return Object.entries(all)
    .map(([name, value]) => `${name}=${value}\n`)
    .join("");
}

/** Lists the internal addresses of the group's other application servers, which copy releases from each other. */
export function renderAppPeerAddresses(app: PlannedAppServer): string {
  return app.neighbours.map((address) => `${address}\n`).join("");
}

/**
 * The files that set which release to run, how to prepare it, how many to keep, and, on one server per group, the
 * migration command. See follow-release.sh.
 */
export function renderReleaseSettingsFiles(app: PlannedAppServer): ConfigFile[] {
  const { release, migrates, migrate, keepReleases, deployKeys } = app;
  // `ha-cluster deploy` chooses the server itself, so that it can migrate while one is down.
  const hasMigration = deployKeys === undefined ? release !== undefined && migrates : migrate !== undefined;
  return [
    ...(release === undefined ? [] : [file(TARGET_RELEASE_FILE, `${release}\n`)]),
    ...(hasMigration ? [file(MIGRATION_COMMAND_PATH, `${migrate}\n`)] : []),
    ...(keepReleases === undefined ? [] : [file(RELEASE_RETENTION_PATH, `${keepReleases}\n`)]),
    ...(app.pages.length === 0 ? [] : [file("/etc/ha-cluster/pages", `${app.pages.join("\n")}\n`)]),
    // Only the servers can look into an image.
    ...(getAppRuntime(app).runsImages && mustShareUploads(app)
      ? [file("/etc/ha-cluster/upload-folders", `${UPLOAD_FOLDER_LINES.join("\n")}\n`)]
      : []),
    ...renderAppOptionFiles(app),
    ...renderAssetFiles(app),
    ...renderLogRotationFiles(app),
    ...renderSmtpFiles(app),
  ];
}

/** Renders the services that send the release to peer servers, answer haproxy's agent check and queue requests. */
export function renderAppHelperUnits(app: PlannedAppServer): ConfigFile[] {
  return [
    file("/etc/systemd/system/app-release.socket", renderReleaseTransferSocket(app)),
    file(
      "/etc/systemd/system/app-release@.service",
      renderReleaseTransferService(`${SERVER_SCRIPTS_DIR}/give-release.sh`),
    ),
    HAPROXY_AGENT_UNIT_FILE,
    CATCH_UP_UNIT_FILE,
    ...renderProxyFiles(app),
    ...(getAppRuntime(app).renderHelperFiles?.(app) ?? []),
    ...(app.databaseShare === undefined ? [] : [file(DATABASE_SHARE_FILE, `${app.databaseShare}\n`)]),
  ];
}

/**
 * Renders the systemd socket from which peer servers download the application release. The connection limits keep
 * stalled clients from blocking the others.
 */
function renderReleaseTransferSocket(app: PlannedAppServer): string {
  return `[Unit]
Description=Running release, for the other servers of the group

[Socket]
ListenStream=${app.internal}:${RELEASE_TRANSFER_PORT}
FreeBind=true
Accept=yes
MaxConnections=32
MaxConnectionsPerSource=4
# By default systemd stops a socket for good that is asked more than 200 times in 2 s (systemd.socket(5)).
TriggerLimitIntervalSec=0
${app.host ? renderIpAllowList(app) : ""}
[Install]
WantedBy=sockets.target
`;
}

/**
 * Renders the systemd IP allow list for release downloads on an existing host, whose firewall is not managed. The
 * server's own address is allowed because a configuration push connects from it.
 */
function renderIpAllowList({ internal, neighbours }: PlannedAppServer): string {
  return `IPAddressDeny=any\nIPAddressAllow=${[internal, ...neighbours].join(" ")}\n`;
}

/**
 * Renders the systemd service that sends the application release to a peer server. The service runs as root, so that it
 * can read a release whoever owns the files, and becomes the application's user for the folders that this user can
 * write to. It cannot read the secrets.
 */
export function renderReleaseTransferService(script: string): string {
  return `[Unit]
Description=Running release, for another server of the group
CollectMode=inactive-or-failed

[Service]
ExecStart=${script}
StandardInput=socket
StandardError=journal
RuntimeMaxSec=600
CapabilityBoundingSet=CAP_DAC_READ_SEARCH CAP_SETGID CAP_SETUID
${renderSystemdSandbox({ ProtectSystem: "strict" })}InaccessiblePaths=-/etc/ha-cluster/secrets
`;
}
