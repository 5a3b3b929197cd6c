import type { InternalServer, Plan, PlannedDatabase } from "../../../plan/plan.ts";
import { type ConfigFile, secretFile } from "../../../base/file.ts";
import { planConnectivityMonitors } from "../../balancer/plan/writerWatches.ts";
import { renderConnectivityMonitorUnit } from "../../elected/elected.ts";
import { BASE_SYSCTLS } from "../../../push/render/network.ts";
import { renderBackupConfigFiles, renderBackupSecretFiles } from "../../backup/backupFiles.ts";
import { renderBackupProxyFiles, renderBackupProxySecretFiles } from "../../backup/render/proxy.ts";
import { type DatabaseCluster, requireDatabaseCluster, getDatabaseNode } from "../cluster.ts";
import { getDatabaseEngine } from "../engines.ts";
import { renderDiskReserveUnit } from "../reserve/reserve.ts";
import { renderDatabaseUserFiles, renderDatabaseUserPasswordFiles } from "../users/users.ts";
import { PEER_TLS_FILE } from "../tls.ts";
import type { Secrets } from "../../../config/spec.ts";
import { renderWitnessFiles } from "../witness.ts";
import { renderSystemFiles } from "../../../push/render/system.ts";
import { DATABASE_KEEPALIVE } from "../../balancer/plan/timers.ts";

export function renderDatabaseFiles(plan: Plan, node: PlannedDatabase): ConfigFile[] {
  const cluster = requireDatabaseCluster(plan);
  return [
    ...renderQuorumMemberFiles(plan, node, getDatabaseEngine(cluster).services),
    ...getDatabaseEngine(cluster).renderConfigFiles(cluster, getDatabaseNode(cluster, node.id)),
    ...planConnectivityMonitors(plan, node).map(renderConnectivityMonitorUnit),
    renderDiskReserveUnit(cluster, getDatabaseEngine(cluster), node.id),
    ...renderBackupConfigFiles(cluster),
    ...renderBackupProxyFiles(plan),
    ...renderDatabaseUserFiles(cluster.access),
  ];
}

export function renderWitnessServerFiles(plan: Plan, node: InternalServer): ConfigFile[] {
  const cluster = requireDatabaseCluster(plan);
  const { service, trustedUsers } = getDatabaseEngine(cluster).witness;
  return [...renderQuorumMemberFiles(plan, node, [service], trustedUsers), ...renderWitnessFiles(cluster)];
}

/**
 * Renders the network, firewall and other system files of a database node or quorum witness.
 *
 * @param users the Unix users that may connect to database peers, if this server has only some of the usual ones: nft
 * rejects an unknown user name
 */
function renderQuorumMemberFiles(
  plan: Plan,
  node: InternalServer,
  services: readonly string[],
  users?: string[],
): ConfigFile[] {
  const { reserved } = plan.firewall;
  const systemFiles = renderSystemFiles(plan, node, {
    ...(node.role === "database" && { sysctls: DATABASE_SYSCTLS }),
    heldPackages: getDatabaseEngine(requireDatabaseCluster(plan)).heldPackages,
    services,
    reserved: reserved && { ...reserved, ...(users && { users }) },
  });
  return [...systemFiles, PEER_TLS_FILE];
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
    ...(backup && backupSecrets
      ? [...renderBackupSecretFiles(backup, backupSecrets), ...renderBackupProxySecretFiles(backupSecrets)]
      : []),
    ...renderDatabaseUserPasswordFiles(access, userPasswords),
  ];
}

/**
 * The kernel settings of a database server. A load balancer that loses power closes no connection, so the transactions
 * of its clients keep their locks until the kernel gives up: by default after two hours on an idle connection, and
 * after 15 minutes with unacknowledged data. Both database engines set SO_KEEPALIVE on client connections and use these
 * values.
 */
const DATABASE_SYSCTLS = `${BASE_SYSCTLS}# Close an idle connection to a dead load balancer, which releases the locks of its session.
net.ipv4.tcp_keepalive_time = ${DATABASE_KEEPALIVE.idle}
net.ipv4.tcp_keepalive_intvl = ${DATABASE_KEEPALIVE.interval}
net.ipv4.tcp_keepalive_probes = ${DATABASE_KEEPALIVE.probes}
# No keepalive probe is sent while data is unacknowledged. Stop retransmitting after about 25 s.
net.ipv4.tcp_retries2 = 6
`;
