import { certificatePath, metricsBinds, listHaproxyPeerBinds } from "../../tiers/balancer/plan/haproxy.ts";
import { renderAccessLogUnits } from "../../tiers/balancer/render/accessLog.ts";
import { renderAcmeFiles } from "../../tiers/balancer/render/acme.ts";
import type { Plan, PlannedLoadBalancer, PlannedServer } from "../../plan/plan.ts";
import { type ConfigFile, file, secretFile, PINNED_PACKAGES_PATH } from "../../base/file.ts";
import {
  renderSandboxDropIn,
  HAPROXY_SANDBOX_OVERRIDES,
  KEEPALIVED_SANDBOX_OVERRIDES,
} from "../../base/confinement.ts";
import { renderCheckerFiles } from "../../tiers/balancer/render/checker.ts";
import { renderDeployJumpFiles } from "../../tiers/app/render/deployKeys.ts";
import { renderHostIpv6Files, selectExistingHostFiles } from "../../hosts/render/existing.ts";
import { renderCertificateLists, renderHaproxy } from "../../tiers/balancer/render/haproxy.ts";
import {
  VRRP_PASSWORD_FILE,
  renderKeepalived,
  renderKeepalivedDropIn,
  renderVrrpPassword,
} from "../../tiers/balancer/render/keepalived.ts";
import { LOAD_BALANCER_SYSCTLS, renderPingTargets, renderVips } from "./network.ts";
import { renderListenerProbeList } from "../../tiers/balancer/render/probes.ts";
import { BOOT_ROLLBACK_UNIT } from "../../tiers/balancer/render/recoverService.ts";
import { renderConnectionRelayFiles } from "../../tiers/balancer/render/relay.ts";
import { listRequiredLuaFiles } from "../../tiers/balancer/render/requestQueue.ts";
import type { SampleAppFiles } from "../../tiers/app/samples.ts";
import { requireDatabaseCluster } from "../../tiers/database/cluster.ts";
import {
  renderStoreBackupFiles,
  renderStoreServerFiles,
  type StorePasswords,
  renderStoreSecretFiles,
  renderStoreSystemFiles,
} from "../../tiers/store/render/storeFiles.ts";
import type { Secrets } from "../../config/spec.ts";
import {
  renderStorageSecretFiles,
  renderStorageServerFiles,
  renderStorageSystemFiles,
} from "../../tiers/storage/render/storageFiles.ts";
import { renderBackendFiles } from "../../tiers/balancer/render/backendOptions.ts";
import { renderOwnConfigFiles, renderOwnSecretFiles } from "../../hosts/render/ownConfig.ts";
import { renderMonitoringFiles } from "../../tiers/monitoring/render/monitoringFiles.ts";
import { renderAppServerFiles, renderAppSecrets } from "../../tiers/app/render/server.ts";
import {
  renderDatabaseFiles,
  renderWitnessServerFiles,
  type DatabaseSecrets,
  renderDatabaseSecretFiles,
} from "../../tiers/database/render/databaseFiles.ts";
import { renderSystemFiles } from "./system.ts";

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
      return renderWitnessServerFiles(plan, node);
    case "store":
      return [
        ...renderStoreSystemFiles(plan, node),
        ...renderStoreServerFiles(node),
        ...renderStoreBackupFiles(plan, node),
      ];
    case "storage":
      return [...renderStorageSystemFiles(plan, node), ...renderStorageServerFiles(plan, node)];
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
    case "app-server":
      return renderAppSecrets(plan, node, passwords);
  }
}

export function renderLoadBalancerFiles(plan: Plan, node: PlannedLoadBalancer): ConfigFile[] {
  if (node.ownConfig) return [...renderOwnConfigFiles(node.ownConfig), ...renderHostIpv6Files(plan, node)];
  const binds = node.haproxy.frontends.flatMap((frontend) => frontend.binds);
  const gateway = {
    internal: node.internalInterface,
    external: node.externalInterface,
    masquerade: plan.firewall.masquerade,
    hasRouter: plan.internal.gateway !== undefined,
  };
  const files = [
    ...renderSystemFiles(plan, node, { sysctls: LOAD_BALANCER_SYSCTLS, gateway }),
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
    ...renderDeployJumpFiles(plan),
  ];
  return node.host ? selectExistingHostFiles(plan, node, files) : files;
}

/** Renders one line "NAME VERSION" per pinned package; see packages.sh. */
function renderPinnedPackageVersions(plan: Plan): string {
  return plan.packages.map(({ name, version }) => `${name} ${version}\n`).join("");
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
