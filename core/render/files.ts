import { certificatePath, metricsBinds, peerBinds } from "../plan/haproxy";
import type {
  InternalServer,
  Plan,
  PlannedAppServer,
  PlannedDatabase,
  PlannedLoadBalancer,
  PlannedServer,
} from "../plan/plan";
import { SCRIPTS, type ConfigFile, file, secretFile, VERSIONS_FILE } from "../base/file";
import { sandboxDropIn, HAPROXY_SANDBOX_OVERRIDES, KEEPALIVED_SANDBOX_OVERRIDES } from "../base/confinement";
import { planWriterWatches } from "../plan/writerWatches";
import { connectivityMonitorFile } from "../tiers/elected/elected";
import { existingHostFiles } from "./existing";
import { certificateLists, renderHaproxy } from "./haproxy";
import { operatorKeyFiles, SSHD_LIMITS } from "./logins";
import { VRRP_PASSWORD_FILE, renderKeepalived, renderKeepalivedDropIn, renderVrrpPassword } from "./keepalived";
import {
  DATABASE_SYSCTLS,
  LOAD_BALANCER_SYSCTLS,
  internalStanzas,
  loadBalancerStanzas,
  BASE_SYSCTLS,
  APP_SERVER_SYSCTLS,
  renderAddresses,
  renderInterfaces,
  renderNameServers,
  renderNetworks,
  renderVips,
  type InterfaceStanza,
} from "./network";
import { type NftablesOptions, renderNftables } from "./nftables";
import { HEALTH_FILE, HEALTH_SETTINGS_FILE, renderHealth, renderHealthSettings, renderProbes } from "./probes";
import { RECOVER_SERVICE } from "./recoverService";
import { relayFiles } from "./relay";
import { updateExclusionFiles } from "./updates";
import { waitForServerFiles } from "./requestQueue";
import {
  DATABASE_PASSWORD_FILE,
  environmentFiles,
  resourceLimitFiles,
  renderVariables,
  SECRET_ENVIRONMENT_FILE,
  SECRET_SETTINGS_FILE,
} from "./app/environment";
import {
  APP_OOM_POLICY_FILE,
  renderAppEnvironment,
  renderAppUnit,
  renderGroupPeers,
  releaseFiles,
  appHelperUnits,
} from "./app/files";
import { sampleFiles, type Samples } from "../tiers/app/samples";
import { workerFiles } from "./app/workers";
import { runtimeFiles, runtimeOf } from "../tiers/app/runtimes";
import { backupFiles, backupSecretFiles } from "../tiers/backup/files";
import { type DatabaseCluster, databaseOf, databaseNodeOf } from "../tiers/database/cluster";
import { engineOf, type DatabaseCredentials, databaseCredentialsOf } from "../tiers/database/engines";
import { storePasswordVariables, storeBackupFiles, storeFiles, type StorePasswords, storeSecretFiles } from "./stores";
import { storeOf } from "../tiers/store/stores";
import { firewallZoneOf } from "../plan/firewall";
import { usersFiles, usersSecretFiles } from "../tiers/database/users/users";
import type { Secrets } from "../config/spec";
import { witnessFiles } from "../tiers/database/witness";

const SYSCTL_FILE = "/etc/sysctl.d/50-ha-cluster.conf";

const CONNTRACK_DROP_IN = file(
  "/etc/systemd/system/nftables.service.d/ha-cluster.conf",
  `[Service]\nExecStartPost=-${SCRIPTS}/connection-table.sh\n`,
);

/** Renders all files that ha-cluster installs on a server, except secrets. */
export function renderServerFiles(plan: Plan, node: PlannedServer, samples: Samples): ConfigFile[] {
  switch (node.role) {
    case "load-balancer":
      return loadBalancerFiles(plan, node);
    case "database":
      return databaseFiles(plan, node);
    case "witness":
      return [
        ...quorumMemberFiles(plan, node, engineOf(databaseOf(plan)).witness.trustedUsers),
        ...witnessFiles(databaseOf(plan)),
      ];
    case "store":
      return [
        ...internalServerFiles(plan, node),
        ...storeFiles(node),
        ...planWriterWatches(plan, node).map(connectivityMonitorFile),
        ...storeBackupFiles(plan, node),
      ];
    case "app-server":
      return appServerFiles(plan, node, samples);
  }
}

/**
 * Renders a server's secret files, except the database TLS certificates.
 *
 * @param passwords the passwords, and the private keys by certificate name, in plain text
 */
export function renderRoleSecretFiles(
  plan: Plan,
  node: PlannedServer,
  passwords: StorePasswords &
    DatabaseSecrets &
    Pick<Secrets, "environments"> & {
      vrrp: string;
      database: string;
      certificateKeys: Record<string, string>;
    },
): ConfigFile[] {
  switch (node.role) {
    case "load-balancer":
      return loadBalancerSecretFiles(plan, passwords.vrrp, passwords.certificateKeys);
    case "database":
      return databaseSecretFiles(databaseOf(plan), passwords.database, passwords);
    case "witness":
      return [];
    case "store":
      return storeSecretFiles(plan, node, passwords, passwords.backup);
    case "app-server":
      return appServerSecretFiles(
        plan.database && databaseCredentialsOf(plan.database, passwords.database),
        { ...passwords.environments?.[node.group], ...storePasswordVariables(node.uses, passwords) },
        node,
      );
  }
}

export function loadBalancerFiles(plan: Plan, node: PlannedLoadBalancer): ConfigFile[] {
  const stanzas = loadBalancerStanzas(plan, node);
  const binds = node.haproxy.frontends.flatMap((frontend) => frontend.binds);
  const { flows, masquerade } = plan.firewall;
  const [external, internal] = [node.externalInterface, node.internalInterface];
  const files = [
    ...bootNetworkFiles(plan, stanzas),
    file("/etc/ha-cluster/addresses", renderAddresses(stanzas)),
    file("/etc/ha-cluster/vips", renderVips(node)),
    file("/etc/ha-cluster/networks", renderNetworks(node)),
    file(
      "/etc/ha-cluster/listeners",
      [...binds, ...metricsBinds(node.haproxy.metrics), ...peerBinds(node.haproxy)]
        .map(({ address, port }) => `${address} ${port}\n`)
        .join(""),
    ),
    file("/etc/ha-cluster/probes", renderProbes(node.haproxy)),
    ...(plan.packages.length > 0 ? [file(VERSIONS_FILE, renderPackages(plan))] : []),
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
    ...relayFiles(node.relay),
    file("/etc/systemd/system/ha-cluster-recover.service", RECOVER_SERVICE),
    file("/etc/keepalived/keepalived.conf", renderKeepalived(node.hostname, node.syncGroup)),
    file("/etc/systemd/system/keepalived.service.d/ha-cluster.conf", renderKeepalivedDropIn(node.syncGroup)),
    sandboxDropIn("keepalived", KEEPALIVED_SANDBOX_OVERRIDES),
    file("/etc/haproxy/haproxy.cfg", renderHaproxy(node.haproxy)),
    ...certificateLists(node.haproxy),
    ...waitForServerFiles(node.haproxy),
    sandboxDropIn("haproxy", HAPROXY_SANDBOX_OVERRIDES),
    ...operatorKeyFiles(plan),
    SSHD_LIMITS,
    ...updateExclusionFiles(),
  ];
  return node.host ? existingHostFiles(plan, node, files) : files;
}

/** The files that configure the network at the next boot; see boot-network.sh. */
function bootNetworkFiles({ nameservers }: Plan, stanzas: readonly InterfaceStanza[]): ConfigFile[] {
  return [
    file("/etc/network/interfaces", renderInterfaces(stanzas, nameservers)),
    ...(nameservers.length > 0 ? [file("/etc/resolv.conf", renderNameServers(nameservers))] : []),
  ];
}

/** Renders one line "NAME VERSION" per pinned package; see packages.sh. */
function renderPackages(plan: Plan): string {
  return plan.packages.map(({ name, version }) => `${name} ${version}\n`).join("");
}

export function databaseFiles(plan: Plan, node: PlannedDatabase): ConfigFile[] {
  const cluster = databaseOf(plan);
  return [
    ...quorumMemberFiles(plan, node),
    ...engineOf(cluster).files(cluster, databaseNodeOf(cluster, node.id)),
    ...planWriterWatches(plan, node).map(connectivityMonitorFile),
    ...backupFiles(cluster),
    ...usersFiles(cluster.access),
  ];
}

/**
 * Renders an application server's configuration files.
 *
 * @param previousPorts ports that load balancers may still connect to, which are redirected to the current port
 */
export function appServerFiles(
  plan: Plan,
  node: PlannedAppServer,
  samples: Samples,
  previousPorts: readonly number[] = [],
): ConfigFile[] {
  const redirects = previousPorts.map((from) => ({ from, to: node.port }));
  return [
    // On an existing host, ha-cluster manages only the application.
    ...(node.host ? [] : internalServerFiles(plan, node, { redirects })),
    file("/etc/systemd/system/app.service", renderAppUnit(node, plan.database)),
    APP_OOM_POLICY_FILE,
    ...runtimeFiles(node),
    file("/etc/ha-cluster/app.env", renderAppEnvironment(node, plan.database)),
    ...workerFiles(node),
    ...environmentFiles(node),
    ...resourceLimitFiles(node),
    ...sampleFiles(node.runtime, samples),
    ...releaseFiles(node),
    file("/etc/ha-cluster/neighbours", renderGroupPeers(node)),
    file(HEALTH_FILE, renderHealth(plan.loadBalancers[0]!.haproxy, node)),
    file(HEALTH_SETTINGS_FILE, renderHealthSettings(plan.loadBalancers[0]!.haproxy, node)),
    ...appHelperUnits(node),
  ];
}

const SYSCTLS_BY_ROLE: Partial<Record<InternalServer["role"], string>> = {
  "app-server": APP_SERVER_SYSCTLS,
  database: DATABASE_SYSCTLS,
};

function internalServerFiles(plan: Plan, node: InternalServer, extras?: NftablesOptions): ConfigFile[] {
  const stanzas = internalStanzas(plan, node);
  return [
    ...bootNetworkFiles(plan, stanzas),
    file("/etc/ha-cluster/addresses", renderAddresses(stanzas)),
    file(SYSCTL_FILE, SYSCTLS_BY_ROLE[node.role] ?? BASE_SYSCTLS),
    file("/etc/nftables.conf", renderNftables([{ flows: plan.firewall.flows[firewallZoneOf(node)]! }], extras)),
    CONNTRACK_DROP_IN,
    ...operatorKeyFiles(plan),
    SSHD_LIMITS,
    ...updateExclusionsFor(plan, node),
  ];
}

/**
 * Renders the network, firewall and other system files of a database node or quorum witness.
 *
 * @param users the trusted users that exist on this server, if it lacks some: nft rejects an unknown user name
 */
function quorumMemberFiles(plan: Plan, node: InternalServer, users?: string[]): ConfigFile[] {
  const { reserved } = plan.firewall;
  return internalServerFiles(plan, node, reserved && { reserved: { ...reserved, ...(users && { users }) } });
}

function updateExclusionsFor(plan: Plan, node: InternalServer): ConfigFile[] {
  if (node.role === "app-server") return updateExclusionFiles(runtimeOf(node).heldPackages);
  if (node.role !== "store") {
    const { heldPackages: held, services, witness } = engineOf(databaseOf(plan));
    return updateExclusionFiles(held, node.role === "witness" ? [witness.service] : services);
  }
  const { packages, daemons } = storeOf(node.store);
  return updateExclusionFiles(
    packages.map((name) => `^${name}$`),
    daemons.map(({ unit }) => unit.replace(/\.service$/, "")),
  );
}

/** A load balancer's secret files: the VRRP password, and the certificates with their private keys. */
export function loadBalancerSecretFiles(plan: Plan, vrrpPassword: string, keys: Record<string, string>): ConfigFile[] {
  return [
    secretFile(VRRP_PASSWORD_FILE, renderVrrpPassword(vrrpPassword)),
    ...plan.certificates.map(({ name, certificate }) =>
      secretFile(certificatePath(name), `${certificate.trimEnd()}\n${(keys[name] ?? "").trimEnd()}\n`),
    ),
  ];
}

/** The secrets from the stack file that database servers receive. */
export type DatabaseSecrets = Pick<Secrets, "backup" | "userPasswords">;

export function databaseSecretFiles(
  { backup, access }: DatabaseCluster,
  password: string,
  { backup: backupSecrets, userPasswords }: DatabaseSecrets = {},
): ConfigFile[] {
  return [
    secretFile("/etc/ha-cluster/secrets/database", `DATABASE_PASSWORD=${password}\n`),
    ...(backup && backupSecrets ? backupSecretFiles(backup, backupSecrets) : []),
    ...usersSecretFiles(access, userPasswords),
  ];
}

/**
 * Renders an application server's secret files.
 *
 * @param account the database login; without one (an unmanaged database) the file is empty, but must exist because the
 * units read it
 * @param environment the application's secret variables, by name
 */
export function appServerSecretFiles(
  account: DatabaseCredentials | undefined,
  environment: Readonly<Record<string, string>> = {},
  { readsPasswordFile }: Pick<PlannedAppServer, "readsPasswordFile"> = {},
): ConfigFile[] {
  const variables = Object.entries(environment);
  const { user, password } = account ?? {};
  const line = (name: string, value: string | undefined): string => (value === undefined ? "" : `${name}=${value}\n`);
  return [
    secretFile(SECRET_SETTINGS_FILE, line("DATABASE_USER", user) + line("DATABASE_PASSWORD", password)),
    ...(variables.length > 0 ? [secretFile(SECRET_ENVIRONMENT_FILE, renderVariables(variables))] : []),
    ...(readsPasswordFile && password !== undefined
      ? [{ path: DATABASE_PASSWORD_FILE, mode: "0640" as const, group: "www-data", text: `${password}\n` }]
      : []),
  ];
}
