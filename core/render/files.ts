import { certificatePath, metricsBinds, listHaproxyPeerBinds } from "../plan/haproxy";
import { renderAccessLogUnits } from "./accessLog";
import { renderAcmeFiles } from "./acme";
import type {
  InternalServer,
  Plan,
  PlannedAppServer,
  PlannedDatabase,
  PlannedLoadBalancer,
  PlannedServer,
} from "../plan/plan";
import { SERVER_SCRIPTS_DIR, type ConfigFile, file, secretFile, PINNED_PACKAGES_PATH } from "../base/file";
import { renderSandboxDropIn, HAPROXY_SANDBOX_OVERRIDES, KEEPALIVED_SANDBOX_OVERRIDES } from "../base/confinement";
import { planConnectivityMonitors } from "../plan/writerWatches";
import { renderConnectivityMonitorUnit } from "../tiers/elected/elected";
import { renderCheckerFiles } from "./checker";
import { renderDeployJumpFiles, renderDeployKeyFiles } from "../tiers/app/render/deployKeys";
import { renderHostIpv6Files, selectExistingHostFiles } from "./existing";
import { renderCertificateLists, renderHaproxy } from "./haproxy";
import { renderOperatorSshKeyFiles, SSHD_LIMITS_FILE } from "./logins";
import { VRRP_PASSWORD_FILE, renderKeepalived, renderKeepalivedDropIn, renderVrrpPassword } from "./keepalived";
import {
  DATABASE_SYSCTLS,
  LOAD_BALANCER_SYSCTLS,
  internalServerInterfaceStanzas,
  loadBalancerInterfaceStanzas,
  BASE_SYSCTLS,
  APP_SERVER_SYSCTLS,
  renderInterfaceAddressList,
  renderInterfaces,
  renderNameServers,
  renderPingTargets,
  renderVips,
  type InterfaceStanza,
} from "./network";
import { type NftablesOptions, renderNftables } from "./nftables";
import {
  HEALTH_CHECKS_FILE,
  HEALTH_SETTINGS_FILE,
  renderHealthCheckList,
  renderHealthSettings,
  renderListenerProbeList,
} from "./probes";
import { BOOT_ROLLBACK_UNIT } from "./recoverService";
import { renderConnectionRelayFiles } from "./relay";
import { TICKLE_UNIT_FILE } from "./tickle";
import { renderAutoUpgradeExclusions } from "./updates";
import { listRequiredLuaFiles } from "./requestQueue";
import {
  DATABASE_PASSWORD_FILE,
  renderEnvironmentFiles,
  renderResourceLimitFiles,
  renderEnvironmentVariables,
  SECRET_ENVIRONMENT_FILE,
  APP_DATABASE_CREDENTIALS_FILE,
  DATABASE_CA_FILE,
  URL_TEMPLATES_FILE,
} from "../tiers/app/render/environment";
import { databaseUrlTemplates, storeUrlTemplates } from "../tiers/app/connectionUrls";
import { isTlsLevelAtLeast } from "../tiers/database/tls";
import {
  APP_OOM_POLICY_FILE,
  renderAppEnvironment,
  renderAppUnit,
  renderAppPeerAddresses,
  renderReleaseSettingsFiles,
  renderAppHelperUnits,
} from "../tiers/app/render/files";
import { renderSampleAppFiles, type SampleAppFiles } from "../tiers/app/samples";
import { renderGracefulStopFiles } from "../tiers/app/render/gracefulStop";
import { renderJobFiles } from "../tiers/app/render/jobs";
import { renderWorkerUnits } from "../tiers/app/render/workers";
import { renderRuntimeFiles, getAppRuntime } from "../tiers/app/runtimes";
import { renderBackupConfigFiles, renderBackupSecretFiles } from "../tiers/backup/files";
import { type DatabaseCluster, requireDatabaseCluster, getDatabaseNode } from "../tiers/database/cluster";
import { getDatabaseEngine, type DatabaseCredentials, databaseCredentialsOf } from "../tiers/database/engines";
import {
  storePasswordVariables,
  renderStoreBackupFiles,
  renderStoreServerFiles,
  type StorePasswords,
  renderStoreSecretFiles,
} from "../tiers/store/render/files";
import { getStoreDefinition } from "../tiers/store/stores";
import { firewallZoneOf } from "../plan/firewall";
import { renderDatabaseUserFiles, renderDatabaseUserPasswordFiles } from "../tiers/database/users/users";
import type { Secrets } from "../config/spec";
import { renderWitnessFiles } from "../tiers/database/witness";
import { STORAGE_HELD_PACKAGES, STORAGE_SERVICES } from "../tiers/storage/storage";
import { renderSharedFolderFiles } from "../tiers/app/render/sharedFolders";
import { renderStorageSecretFiles, renderStorageServerFiles } from "../tiers/storage/render/files";
import { renderBackendFiles } from "./backendOptions";
import { renderOwnConfigFiles, renderOwnSecretFiles } from "./ownConfig";
import { renderMonitoringFiles } from "../tiers/monitoring/render/files";
import { MONITORING_PORTS } from "../tiers/monitoring/monitoring";

const SYSCTL_FILE = "/etc/sysctl.d/50-ha-cluster.conf";

const CONNTRACK_DROP_IN = file(
  "/etc/systemd/system/nftables.service.d/ha-cluster.conf",
  `[Service]\nExecStartPost=-${SERVER_SCRIPTS_DIR}/connection-table.sh\n`,
);

/** Renders all files that ha-cluster installs on a server, except secrets. */
export function renderServerFiles(plan: Plan, node: PlannedServer, samples: SampleAppFiles): ConfigFile[] {
  return [...renderRoleFiles(plan, node, samples), ...renderMonitoringFiles(plan, node)];
}

function renderRoleFiles(plan: Plan, node: PlannedServer, samples: SampleAppFiles): ConfigFile[] {
  switch (node.role) {
    case "load-balancer":
      return renderLoadBalancerFiles(plan, node);
    case "database":
      return renderDatabaseFiles(plan, node);
    case "witness":
      return [
        ...renderQuorumMemberFiles(plan, node, getDatabaseEngine(requireDatabaseCluster(plan)).witness.trustedUsers),
        ...renderWitnessFiles(requireDatabaseCluster(plan)),
      ];
    case "store":
      return [
        ...renderInternalServerFiles(plan, node),
        ...renderStoreServerFiles(node),
        ...planConnectivityMonitors(plan, node).map(renderConnectivityMonitorUnit),
        ...renderStoreBackupFiles(plan, node),
      ];
    case "storage":
      return [...renderInternalServerFiles(plan, node), ...renderStorageServerFiles(plan, node)];
    case "app-server":
      return renderAppServerFiles(plan, node, samples);
  }
}

/**
 * Renders a server's secret files, except the database TLS certificates and the ACME keys.
 *
 * @param passwords the passwords, and the private keys by certificate name, in plain text
 */
export function renderRoleSecretFiles(
  plan: Plan,
  node: PlannedServer,
  passwords: StorePasswords &
    DatabaseSecrets &
    Pick<Secrets, "environments" | "ownConfig"> & {
      vrrp: string;
      corosync?: string;
      database: string;
      certificateKeys: Record<string, string>;
    },
): ConfigFile[] {
  switch (node.role) {
    case "load-balancer":
      if (node.ownConfig) return renderOwnSecretFiles(node.ownConfig, passwords.ownConfig);
      return renderLoadBalancerSecretFiles(plan, passwords.vrrp, passwords.certificateKeys);
    case "database":
      return renderDatabaseSecretFiles(requireDatabaseCluster(plan), passwords.database, passwords);
    case "witness":
      return [];
    case "store":
      return renderStoreSecretFiles(plan, node, passwords, passwords.backup);
    case "storage":
      return renderStorageSecretFiles(plan, node, passwords.corosync!, passwords.backup);
    case "app-server": {
      const account = plan.database && databaseCredentialsOf(plan.database, passwords.database);
      const own = passwords.environments?.[node.group] ?? {};
      const provided = Object.entries(storePasswordVariables(node.uses, passwords)).filter(
        ([name]) => !Object.hasOwn(own, name),
      );
      // systemd loads the secrets file last. If `environment` overrides a data store's password variable, the secrets
      // file must therefore contain that value too.
      const environment = new Map(node.environment);
      const stores = Object.fromEntries(provided.map(([name, value]) => [name, environment.get(name) ?? value]));
      return [
        ...renderAppServerSecretFiles(account, { ...own, ...stores }, node),
        ...(node.connectionUrls && account ? [renderUrlTemplates(plan, node, account, passwords)] : []),
      ];
    }
  }
}

function renderUrlTemplates(
  plan: Plan,
  node: PlannedAppServer,
  account: DatabaseCredentials,
  passwords: StorePasswords,
): ConfigFile {
  const cluster = requireDatabaseCluster(plan);
  const caFile = isTlsLevelAtLeast(cluster, "used") ? DATABASE_CA_FILE : undefined;
  const templates = {
    ...databaseUrlTemplates(node.runtime, { ...cluster, ...account, caFile }),
    ...storeUrlTemplates(node.uses, (store) => passwords.storePassword(store, "clients")),
  };
  return secretFile(URL_TEMPLATES_FILE, renderEnvironmentVariables(Object.entries(templates)));
}

export function renderLoadBalancerFiles(plan: Plan, node: PlannedLoadBalancer): ConfigFile[] {
  if (node.ownConfig) return [...renderOwnConfigFiles(node.ownConfig), ...renderHostIpv6Files(plan, node)];
  const stanzas = loadBalancerInterfaceStanzas(plan, node);
  const binds = node.haproxy.frontends.flatMap((frontend) => frontend.binds);
  const { flows, masquerade } = plan.firewall;
  const [external, internal] = [node.externalInterface, node.internalInterface];
  const files = [
    ...renderBootNetworkFiles(plan, stanzas),
    file("/etc/ha-cluster/addresses", renderInterfaceAddressList(stanzas)),
    file("/etc/ha-cluster/vips", renderVips(node)),
    file("/etc/ha-cluster/networks", renderPingTargets(node)),
    file(
      "/etc/ha-cluster/listeners",
      [...binds, ...metricsBinds(node.haproxy.metrics), ...listHaproxyPeerBinds(node.haproxy)]
        .map(({ address, port }) => `${address} ${port}\n`)
        .join(""),
    ),
    file("/etc/ha-cluster/probes", renderListenerProbeList(node.haproxy)),
    ...(plan.packages.length > 0 ? [file(PINNED_PACKAGES_PATH, renderPinnedPackageVersions(plan))] : []),
    file(SYSCTL_FILE, LOAD_BALANCER_SYSCTLS),
    file(
      "/etc/nftables.conf",
      renderNftables(
        [
          { device: external, flows: flows["lb-external"] },
          { device: internal, flows: flows["lb-internal"] },
        ],
        { gateway: { internal, external, masquerade } },
      ),
    ),
    CONNTRACK_DROP_IN,
    ...renderConnectionRelayFiles(node.relay),
    file("/etc/systemd/system/ha-cluster-recover.service", BOOT_ROLLBACK_UNIT),
    file("/etc/keepalived/keepalived.conf", renderKeepalived(node.hostname, node.syncGroup)),
    file("/etc/systemd/system/keepalived.service.d/ha-cluster.conf", renderKeepalivedDropIn(node.syncGroup)),
    ...renderCheckerFiles(plan, node),
    renderSandboxDropIn("keepalived", KEEPALIVED_SANDBOX_OVERRIDES),
    file("/etc/haproxy/haproxy.cfg", renderHaproxy(node.haproxy)),
    ...renderCertificateLists(node.haproxy),
    ...renderBackendFiles(node.haproxy),
    ...renderAccessLogUnits(node.haproxy),
    ...renderAcmeFiles(plan, node),
    ...listRequiredLuaFiles(node.haproxy),
    renderSandboxDropIn("haproxy", HAPROXY_SANDBOX_OVERRIDES),
    ...renderOperatorSshKeyFiles(plan),
    ...renderDeployJumpFiles(plan),
    SSHD_LIMITS_FILE,
    ...renderAutoUpgradeExclusions(),
  ];
  return node.host ? selectExistingHostFiles(plan, node, files) : files;
}

/** The files that configure the network at the next boot; see boot-network.sh. */
function renderBootNetworkFiles({ nameservers }: Plan, stanzas: readonly InterfaceStanza[]): ConfigFile[] {
  return [
    file("/etc/network/interfaces", renderInterfaces(stanzas, nameservers)),
    ...(nameservers.length > 0 ? [file("/etc/resolv.conf", renderNameServers(nameservers))] : []),
  ];
}

/** Renders one line "NAME VERSION" per pinned package; see packages.sh. */
function renderPinnedPackageVersions(plan: Plan): string {
  return plan.packages.map(({ name, version }) => `${name} ${version}\n`).join("");
}

export function renderDatabaseFiles(plan: Plan, node: PlannedDatabase): ConfigFile[] {
  const cluster = requireDatabaseCluster(plan);
  return [
    ...renderQuorumMemberFiles(plan, node),
    ...getDatabaseEngine(cluster).renderConfigFiles(cluster, getDatabaseNode(cluster, node.id)),
    ...planConnectivityMonitors(plan, node).map(renderConnectivityMonitorUnit),
    ...renderBackupConfigFiles(cluster),
    ...renderDatabaseUserFiles(cluster.access),
  ];
}

export function renderAppServerFiles(plan: Plan, node: PlannedAppServer, samples: SampleAppFiles): ConfigFile[] {
  return [
    // On an existing host, ha-cluster manages only the application.
    ...(node.host ? [] : renderInternalServerFiles(plan, node, { redirects: [] })),
    ...((!node.host && plan.database && getDatabaseEngine(plan.database).renderClientFiles?.(plan.database)) || []),
    file("/etc/systemd/system/app.service", renderAppUnit(node, plan.database)),
    APP_OOM_POLICY_FILE,
    ...renderRuntimeFiles(node),
    file("/etc/ha-cluster/app.env", renderAppEnvironment(node, plan.database)),
    ...renderWorkerUnits(node),
    ...renderGracefulStopFiles(node),
    ...renderJobFiles(plan, node),
    ...renderEnvironmentFiles(node),
    ...renderResourceLimitFiles(node),
    ...renderDeployKeyFiles(node),
    ...renderSampleAppFiles(node.runtime, samples),
    ...renderReleaseSettingsFiles(node),
    file("/etc/ha-cluster/neighbours", renderAppPeerAddresses(node)),
    file(HEALTH_CHECKS_FILE, renderHealthCheckList(plan.loadBalancers[0]!.haproxy, node)),
    file(HEALTH_SETTINGS_FILE, renderHealthSettings(plan.loadBalancers[0]!.haproxy, node)),
    ...renderAppHelperUnits(node),
    ...(plan.database || plan.stores.length > 0 ? [TICKLE_UNIT_FILE] : []),
    ...(plan.storage ? renderSharedFolderFiles(node, plan.storage.vip) : []),
  ];
}

const SYSCTLS_BY_ROLE: Partial<Record<InternalServer["role"], string>> = {
  "app-server": APP_SERVER_SYSCTLS,
  database: DATABASE_SYSCTLS,
};

/** Renders the network, firewall and other system files of a server behind the load balancers. */
export function renderInternalServerFiles(plan: Plan, node: InternalServer, extras?: NftablesOptions): ConfigFile[] {
  const stanzas = internalServerInterfaceStanzas(plan, node);
  // The input rules would let an application reach the node exporter of its own server.
  const exporter = plan.monitoring &&
    node.role === "app-server" && {
      reserved: { addresses: [node.internal], ports: [MONITORING_PORTS.node], users: ["root"] },
    };
  return [
    ...renderBootNetworkFiles(plan, stanzas),
    file("/etc/ha-cluster/addresses", renderInterfaceAddressList(stanzas)),
    file(SYSCTL_FILE, SYSCTLS_BY_ROLE[node.role] ?? BASE_SYSCTLS),
    file(
      "/etc/nftables.conf",
      renderNftables([{ flows: plan.firewall.flows[firewallZoneOf(node)]! }], { ...exporter, ...extras }),
    ),
    CONNTRACK_DROP_IN,
    ...renderOperatorSshKeyFiles(plan),
    SSHD_LIMITS_FILE,
    ...renderServerAutoUpgradeExclusions(plan, node),
  ];
}

/**
 * Renders the network, firewall and other system files of a database node or quorum witness.
 *
 * @param users the Unix users that may connect to database peers, if this server has only some of the usual ones: nft
 * rejects an unknown user name
 */
function renderQuorumMemberFiles(plan: Plan, node: InternalServer, users?: string[]): ConfigFile[] {
  const { reserved } = plan.firewall;
  return renderInternalServerFiles(plan, node, reserved && { reserved: { ...reserved, ...(users && { users }) } });
}

function renderServerAutoUpgradeExclusions(plan: Plan, node: InternalServer): ConfigFile[] {
  if (node.role === "app-server") return renderAutoUpgradeExclusions(getAppRuntime(node).heldPackages);
  if (node.role === "storage")
    return renderAutoUpgradeExclusions(STORAGE_HELD_PACKAGES, [...STORAGE_SERVICES, "nfs.*", "rpc.*"]);
  if (node.role !== "store") {
    const { heldPackages, services, witness } = getDatabaseEngine(requireDatabaseCluster(plan));
    return renderAutoUpgradeExclusions(heldPackages, node.role === "witness" ? [witness.service] : services);
  }
  const { packages, daemons } = getStoreDefinition(node.store);
  return renderAutoUpgradeExclusions(
    packages.map((name) => `^${name}$`),
    daemons.map(({ unit }) => unit.replace(/\.service$/, "")),
  );
}

/** A load balancer's secret files: the VRRP password, and the certificates with their private keys. */
export function renderLoadBalancerSecretFiles(
  plan: Plan,
  vrrpPassword: string,
  keys: Record<string, string>,
): ConfigFile[] {
  return [
    secretFile(VRRP_PASSWORD_FILE, renderVrrpPassword(vrrpPassword)),
    ...plan.certificates.map(({ name, certificate }) =>
      secretFile(certificatePath(name), `${certificate.trimEnd()}\n${(keys[name] ?? "").trimEnd()}\n`),
    ),
  ];
}

/** The secrets from the stack file that database servers receive. */
export type DatabaseSecrets = Pick<Secrets, "backup" | "userPasswords">;

export function renderDatabaseSecretFiles(
  { backup, access }: DatabaseCluster,
  password: string,
  { backup: backupSecrets, userPasswords }: DatabaseSecrets = {},
): ConfigFile[] {
  return [
    secretFile("/etc/ha-cluster/secrets/database", `DATABASE_PASSWORD=${password}\n`),
    ...(backup && backupSecrets ? renderBackupSecretFiles(backup, backupSecrets) : []),
    ...renderDatabaseUserPasswordFiles(access, userPasswords),
  ];
}

/**
 * Renders an application server's secret files.
 *
 * @param account the database login; without one (an unmanaged database) the file is empty, but must exist because the
 * units read it
 * @param environment the application's secret variables, by name
 */
export function renderAppServerSecretFiles(
  account: DatabaseCredentials | undefined,
  environment: Readonly<Record<string, string>> = {},
  { readsPasswordFile }: Pick<PlannedAppServer, "readsPasswordFile"> = {},
): ConfigFile[] {
  const variables = Object.entries(environment);
  const { user, password } = account ?? {};
  const line = (name: string, value: string | undefined): string => (value === undefined ? "" : `${name}=${value}\n`);
  return [
    secretFile(APP_DATABASE_CREDENTIALS_FILE, line("DATABASE_USER", user) + line("DATABASE_PASSWORD", password)),
    ...(variables.length > 0 ? [secretFile(SECRET_ENVIRONMENT_FILE, renderEnvironmentVariables(variables))] : []),
    ...(readsPasswordFile && password !== undefined
      ? [{ path: DATABASE_PASSWORD_FILE, mode: "0640" as const, group: "www-data", text: `${password}\n` }]
      : []),
  ];
}
