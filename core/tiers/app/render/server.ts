import type { Plan, PlannedAppServer } from "../../../plan/plan.ts";
import { type ConfigFile, file, secretFile } from "../../../base/file.ts";
import { renderDeployKeyFiles } from "./deployKeys.ts";
import { BASE_SYSCTLS, UNSENT_DATA_SYSCTL } from "../../../push/render/network.ts";
import type { NftablesOptions } from "../../../push/render/nftables.ts";
import {
  HEALTH_CHECKS_FILE,
  HEALTH_SETTINGS_FILE,
  renderHealthCheckList,
  renderHealthSettings,
} from "./healthChecks.ts";
import { renderTickleUnit } from "./tickle.ts";
import {
  DATABASE_PASSWORD_FILE,
  renderEnvironmentFiles,
  renderResourceLimitFiles,
  renderEnvironmentVariables,
  SECRET_ENVIRONMENT_FILE,
  APP_DATABASE_CREDENTIALS_FILE,
  DATABASE_CA_FILE,
  URL_TEMPLATES_FILE,
} from "./environment.ts";
import { databaseUrlTemplates, storeUrlTemplates } from "../connectionUrls.ts";
import { REGISTRY_PASSWORD_VARIABLE, renderRegistryPasswordFile } from "../container/container.ts";
import { isTlsLevelAtLeast } from "../../database/tls.ts";
import {
  APP_OOM_POLICY_FILE,
  renderAppDescriptionFiles,
  renderAppEnvironment,
  renderAppUnit,
  renderAppPeerAddresses,
  renderReleaseSettingsFiles,
  renderAppHelperUnits,
} from "./appFiles.ts";
import { renderSampleAppFiles, type SampleAppFiles } from "../samples.ts";
import { renderGracefulStopFiles } from "./gracefulStop.ts";
import { renderJobFiles } from "./jobs.ts";
import { renderWorkerUnits } from "./workers.ts";
import { renderRuntimeFiles, getAppRuntime } from "../runtimes.ts";
import { type DatabaseCluster, requireDatabaseCluster } from "../../database/cluster.ts";
import { findGroupAccount } from "../../database/users/groupAccounts.ts";
import { getDatabaseEngine, type DatabaseCredentials, databaseCredentialsOf } from "../../database/engines.ts";
import { storePasswordVariables, type StorePasswords } from "../../store/render/storeFiles.ts";
import type { Secrets } from "../../../config/spec.ts";
import { renderSharedFolderFiles } from "./sharedFolders.ts";
import { MONITORING_PORTS } from "../../monitoring/monitoring.ts";
import { renderSystemFiles } from "../../../push/render/system.ts";

export function renderAppServerFiles(plan: Plan, node: PlannedAppServer, samples: SampleAppFiles): ConfigFile[] {
  return [
    // On an existing host, ha-cluster manages only the application.
    ...(node.host ? [] : renderAppSystemFiles(plan, node)),
    ...((!node.host && plan.database && getDatabaseEngine(plan.database).renderClientFiles?.(plan.database)) || []),
    file("/etc/systemd/system/app.service", renderAppUnit(node, plan.database)),
    APP_OOM_POLICY_FILE,
    ...renderAppDescriptionFiles(node),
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
    ...(plan.database || plan.stores.length > 0 ? [renderTickleUnit(plan.internal.gateway && plan.internal.vip)] : []),
    ...renderSharedFolderFiles(node, plan),
  ];
}

/** Renders an application server's network, firewall and other system files. */
export function renderAppSystemFiles(
  plan: Plan,
  node: PlannedAppServer,
  redirects: NftablesOptions["redirects"] = [],
): ConfigFile[] {
  // The input rules would let an application reach the node exporter of its own server.
  const reserved = plan.monitoring && { addresses: [node.internal], ports: [MONITORING_PORTS.node], users: ["root"] };
  const { heldPackages } = getAppRuntime(node);
  return renderSystemFiles(plan, node, { sysctls: APP_SERVER_SYSCTLS, heldPackages, reserved, redirects });
}

/** Renders all secret files of an application server. */
export function renderAppSecrets(
  plan: Plan,
  node: PlannedAppServer,
  passwords: StorePasswords & Pick<Secrets, "environments"> & { database: string },
): ConfigFile[] {
  const account = plan.database && planCredentials(plan.database, node, passwords.database);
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
    ...(node.connectionUrls && plan.database ? [renderUrlTemplates(plan, node, account, passwords)] : []),
  ];
}

/**
 * Secrets are pushed before the other files, and restart the application. If the group names its database, they
 * therefore repeat the names of the database and user, which must change together with the password.
 */
function planCredentials(
  { engine }: DatabaseCluster,
  node: PlannedAppServer,
  password: string,
): DatabaseCredentials | undefined {
  const account = findGroupAccount(node);
  return (
    account && {
      ...(node.database !== undefined && account),
      ...databaseCredentialsOf({ ...account, engine }, password),
    }
  );
}

function renderUrlTemplates(
  plan: Plan,
  node: PlannedAppServer,
  account: DatabaseCredentials | undefined,
  passwords: StorePasswords,
): ConfigFile {
  const cluster = requireDatabaseCluster(plan);
  const caFile = isTlsLevelAtLeast(cluster, "used") ? DATABASE_CA_FILE : undefined;
  const templates = {
    ...(account && databaseUrlTemplates(node.runtime, { ...cluster, ...account, caFile })),
    ...storeUrlTemplates(node.uses, (store) => passwords.storePassword(store, "clients")),
  };
  return secretFile(URL_TEMPLATES_FILE, renderEnvironmentVariables(Object.entries(templates)));
}

/**
 * Renders an application server's secret files.
 *
 * @param account the database login; without one the file is empty, but must exist because the
 * units read it
 * @param environment the application's secret variables, by name
 */
export function renderAppServerSecretFiles(
  account: DatabaseCredentials | undefined,
  environment: Readonly<Record<string, string>> = {},
  { readsPasswordFile, registry }: Pick<PlannedAppServer, "readsPasswordFile" | "registry"> = {},
): ConfigFile[] {
  const secrets = Object.entries(environment);
  const variables = secrets.filter(([name]) => !registry || name !== REGISTRY_PASSWORD_VARIABLE);
  const { database, user, password } = account ?? {};
  const line = (name: string, value: string | undefined): string => (value === undefined ? "" : `${name}=${value}\n`);
  return [
    secretFile(
      APP_DATABASE_CREDENTIALS_FILE,
      line("DATABASE_NAME", database) + line("DATABASE_USER", user) + line("DATABASE_PASSWORD", password),
    ),
    ...(secrets.length > 0 ? [secretFile(SECRET_ENVIRONMENT_FILE, renderEnvironmentVariables(variables))] : []),
    ...(registry ? [renderRegistryPasswordFile(environment[REGISTRY_PASSWORD_VARIABLE] ?? "")] : []),
    ...(readsPasswordFile && password !== undefined
      ? [{ path: DATABASE_PASSWORD_FILE, mode: "0640" as const, group: "www-data", text: `${password}\n` }]
      : []),
  ];
}

/**
 * The kernel settings of an application server. A client that waits for a response sends nothing, so by default it
 * detects a dead load balancer only after two hours (tcp(7)). The setting affects sockets with SO_KEEPALIVE, which
 * common database drivers set. The keepalive time is no shorter than the request timeout: after the VIPs move, a
 * keepalive probe also resets outbound connections whose response would still have arrived through the former gateway.
 */
const APP_SERVER_SYSCTLS = `${BASE_SYSCTLS}# The load balancer that has taken over answers a probe with a reset.
net.ipv4.tcp_keepalive_time = 60
${UNSENT_DATA_SYSCTL}`;
