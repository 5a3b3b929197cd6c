import type { Plan, PlannedServer } from "../../plan/plan.ts";
import type { ConfigFile } from "../../base/file.ts";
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
import { renderOwnSecretFiles } from "../../hosts/render/ownConfig.ts";
import { renderMonitoringFiles } from "../../tiers/monitoring/render/monitoringFiles.ts";
import { renderAppServerFiles, renderAppSecrets } from "../../tiers/app/render/server.ts";
import {
  renderDatabaseFiles,
  renderWitnessServerFiles,
  type DatabaseSecrets,
  renderDatabaseSecretFiles,
} from "../../tiers/database/render/databaseFiles.ts";
import { renderLoadBalancerFiles, renderLoadBalancerSecretFiles } from "../../tiers/balancer/render/balancerFiles.ts";
import { renderHostFiles } from "../../tiers/compact/render/hostFiles.ts";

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
    case "host":
      return renderHostFiles(plan, node);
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
    case "host":
      return [];
    case "store":
      return renderStoreSecretFiles(plan, node, passwords, passwords.backup);
    case "storage":
      return renderStorageSecretFiles(plan, node, passwords.corosync!, passwords.backup);
    case "app-server":
      return renderAppSecrets(plan, node, passwords);
  }
}
