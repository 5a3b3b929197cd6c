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
import { confinedDaemon, HAPROXY_OTHERWISE, KEEPALIVED_OTHERWISE } from "../base/confinement";
import { watchesOf } from "../plan/writerWatches";
import { watchFile } from "../tiers/elected/elected";
import { existingFiles } from "./existing";
import { certificateLists, renderHaproxy } from "./haproxy";
import { loginFiles, SSHD_LIMITS } from "./logins";
import { PASSWORD_FILE, renderKeepalived, renderKeepalivedDropIn, renderVrrpPassword } from "./keepalived";
import {
  DATABASE_SYSCTLS,
  FORWARDING,
  internalStanzas,
  loadBalancerStanzas,
  NEIGHBOURS_UNHEARD,
  PROBING,
  renderAddresses,
  renderInterfaces,
  renderNameServers,
  renderNetworks,
  renderVips,
  type Stanza,
} from "./network";
import { type Extras, renderNftables } from "./nftables";
import { HEALTH_FILE, HEALTH_SETTINGS_FILE, renderHealth, renderHealthSettings, renderProbes } from "./probes";
import { RECOVER_SERVICE } from "./recoverService";
import { relayFiles } from "./relay";
import { updatesFiles } from "./updates";
import { waitingFiles } from "./requestQueue";
import {
  DATABASE_PASSWORD_FILE,
  environmentFiles,
  limitFiles,
  renderVariables,
  SECRET_ENVIRONMENT,
  SECRET_SETTINGS,
} from "./app/environment";
import {
  APP_SUPERVISION,
  renderAppEnvironment,
  renderAppUnit,
  renderNeighbours,
  releaseFiles,
  helpingUnits,
} from "./app/files";
import { sampleFiles, type Samples } from "../tiers/app/samples";
import { workerFiles } from "./app/workers";
import { runtimeFiles, runtimeOf } from "../tiers/app/runtimes";
import { backupFiles, backupSecretFiles } from "../tiers/backup/files";
import { type DatabaseCluster, databaseOf, nodeOf } from "../tiers/database/cluster";
import { engineOf, type Account, accountOf } from "../tiers/database/engines";
import { passwordsOf, storeBackupFiles, storeFiles, type StorePasswords, storeSecretFiles } from "./stores";
import { storeOf } from "../tiers/store/stores";
import { zoneOf } from "../plan/firewall";
import { usersFiles, usersSecretFiles } from "../tiers/database/users/users";
import type { Secrets } from "../config/spec";
import { witnessFiles } from "../tiers/database/witness";

const SYSCTL = "/etc/sysctl.d/50-ha-cluster.conf";

const CONNECTION_TABLE = file(
  "/etc/systemd/system/nftables.service.d/ha-cluster.conf",
  `[Service]\nExecStartPost=-${SCRIPTS}/connection-table.sh\n`,
);

/** Renders all files that ha-cluster installs on a server, except secrets. */
export function filesOf(plan: Plan, node: PlannedServer, samples: Samples): ConfigFile[] {
  switch (node.role) {
    case "load-balancer":
      return loadBalancerFiles(plan, node);
    case "database":
      return databaseFiles(plan, node);
    case "witness":
      return [...voterFiles(plan, node, engineOf(databaseOf(plan)).witness.trusted), ...witnessFiles(databaseOf(plan))];
    case "store":
      return [
        ...internalServerFiles(plan, node),
        ...storeFiles(node),
        ...watchesOf(plan, node).map(watchFile),
        ...storeBackupFiles(plan, node),
      ];
    case "app-server":
      return appServerFiles(plan, node, samples);
  }
}

/**
 * Renders a server's secret files, except those of {@link databaseTlsFiles}.
 *
 * @param passwords the passwords, and the private keys by certificate name, in plain text
 */
export function secretFilesOf(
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
        plan.database && accountOf(plan.database, passwords.database),
        { ...passwords.environments?.[node.group], ...passwordsOf(node.uses, passwords) },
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
    ...bootFiles(plan, stanzas),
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
    file(SYSCTL, FORWARDING),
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
    CONNECTION_TABLE,
    ...relayFiles(node.relay),
    file("/etc/systemd/system/ha-cluster-recover.service", RECOVER_SERVICE),
    file("/etc/keepalived/keepalived.conf", renderKeepalived(node.hostname, node.syncGroup)),
    file("/etc/systemd/system/keepalived.service.d/ha-cluster.conf", renderKeepalivedDropIn(node.syncGroup)),
    confinedDaemon("keepalived", KEEPALIVED_OTHERWISE),
    file("/etc/haproxy/haproxy.cfg", renderHaproxy(node.haproxy)),
    ...certificateLists(node.haproxy),
    ...waitingFiles(node.haproxy),
    confinedDaemon("haproxy", HAPROXY_OTHERWISE),
    ...loginFiles(plan),
    SSHD_LIMITS,
    ...updatesFiles(),
  ];
  return node.host ? existingFiles(plan, node, files) : files;
}

/** The files that configure the network at the next boot; see boot-network.sh. */
function bootFiles({ nameservers }: Plan, stanzas: readonly Stanza[]): ConfigFile[] {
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
    ...voterFiles(plan, node),
    ...engineOf(cluster).files(cluster, nodeOf(cluster, node.id)),
    ...watchesOf(plan, node).map(watchFile),
    ...backupFiles(cluster),
    ...usersFiles(cluster.access),
  ];
}

/** @param previousPorts ports that load balancers may still connect to, which are redirected to the current port */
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
    APP_SUPERVISION,
    ...runtimeFiles(node),
    file("/etc/ha-cluster/app.env", renderAppEnvironment(node, plan.database)),
    ...workerFiles(node),
    ...environmentFiles(node),
    ...limitFiles(node),
    ...sampleFiles(node.runtime, samples),
    ...releaseFiles(node),
    file("/etc/ha-cluster/neighbours", renderNeighbours(node)),
    file(HEALTH_FILE, renderHealth(plan.loadBalancers[0]!.haproxy, node)),
    file(HEALTH_SETTINGS_FILE, renderHealthSettings(plan.loadBalancers[0]!.haproxy, node)),
    ...helpingUnits(node),
  ];
}

const SYSCTLS_BY_ROLE: Partial<Record<InternalServer["role"], string>> = {
  "app-server": PROBING,
  database: DATABASE_SYSCTLS,
};

function internalServerFiles(plan: Plan, node: InternalServer, extras?: Extras): ConfigFile[] {
  const stanzas = internalStanzas(plan, node);
  return [
    ...bootFiles(plan, stanzas),
    file("/etc/ha-cluster/addresses", renderAddresses(stanzas)),
    file(SYSCTL, SYSCTLS_BY_ROLE[node.role] ?? NEIGHBOURS_UNHEARD),
    file("/etc/nftables.conf", renderNftables([{ flows: plan.firewall.flows[zoneOf(node)]! }], extras)),
    CONNECTION_TABLE,
    ...loginFiles(plan),
    SSHD_LIMITS,
    ...heldBack(plan, node),
  ];
}

/**
 * The base files of a database node or witness.
 *
 * @param users the trusted users that exist on this server, if it lacks some: nft rejects an unknown user name
 */
function voterFiles(plan: Plan, node: InternalServer, users?: string[]): ConfigFile[] {
  const { reserved } = plan.firewall;
  return internalServerFiles(plan, node, reserved && { reserved: { ...reserved, ...(users && { users }) } });
}

function heldBack(plan: Plan, node: InternalServer): ConfigFile[] {
  if (node.role === "app-server") return updatesFiles(runtimeOf(node).held);
  if (node.role !== "store") {
    const { held, services, witness } = engineOf(databaseOf(plan));
    return updatesFiles(held, node.role === "witness" ? [witness.service] : services);
  }
  const { packages, daemons } = storeOf(node.store);
  return updatesFiles(
    packages.map((name) => `^${name}$`),
    daemons.map(({ unit }) => unit.replace(/\.service$/, "")),
  );
}

/** A load balancer's secret files: the VRRP password, and the certificates with their private keys. */
export function loadBalancerSecretFiles(plan: Plan, vrrpPassword: string, keys: Record<string, string>): ConfigFile[] {
  return [
    secretFile(PASSWORD_FILE, renderVrrpPassword(vrrpPassword)),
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
 * @param account the database login; without one (an unmanaged database) the file is empty, but must exist because the
 * units read it
 * @param environment the application's secret variables, by name
 */
export function appServerSecretFiles(
  account: Account | undefined,
  environment: Readonly<Record<string, string>> = {},
  { readsPasswordFile }: Pick<PlannedAppServer, "readsPasswordFile"> = {},
): ConfigFile[] {
  const variables = Object.entries(environment);
  const { user, password } = account ?? {};
  const line = (name: string, value: string | undefined): string => (value === undefined ? "" : `${name}=${value}\n`);
  return [
    secretFile(SECRET_SETTINGS, line("DATABASE_USER", user) + line("DATABASE_PASSWORD", password)),
    ...(variables.length > 0 ? [secretFile(SECRET_ENVIRONMENT, renderVariables(variables))] : []),
    ...(readsPasswordFile && password !== undefined
      ? [{ path: DATABASE_PASSWORD_FILE, mode: "0640" as const, group: "www-data", text: `${password}\n` }]
      : []),
  ];
}
