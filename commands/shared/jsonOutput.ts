import type { ServerReleases } from "../../core/tiers/app/runningRelease.ts";
import { type BackupSnapshot, getBackupStoreName } from "../backup/list.ts";
import type { BackupNodes } from "../backup/nodes.ts";
import { listRecoveryGaps, listRecoveryWindows, type TransactionLogChain } from "../backup/pointInTime.ts";
import {
  countOpenConnections,
  describeUnreachableBalancers,
  isDrained,
  listReachableBalancers,
  type BackendStatesByBalancer,
} from "../server/messages.ts";

// The `--json` output of the listing commands. Users' scripts read these fields: add new ones, but never rename any.

function formatJson(fields: object): string {
  return JSON.stringify({ version: 1, ...fields }, undefined, 2);
}

/** The output of `ha-cluster backup list --json`. */
export function formatBackupsJson(
  backups: readonly BackupSnapshot[],
  logChains: readonly TransactionLogChain[],
  nodes?: BackupNodes,
): string {
  return formatJson({
    backups: backups.map((backup) => ({
      id: backup.id,
      time: backup.time,
      cluster: backup.cluster,
      dataId: backup.data,
      engine: backup.engine,
      database: getBackupStoreName(backup) === undefined && !backup.isPhysical ? backup.database : null,
      method: backup.isPhysical ? "physical" : "dump",
      reason: backup.why,
    })),
    recoveryWindows: listRecoveryWindows(logChains).map(({ cluster, data, from, until }) => ({
      cluster,
      dataId: data,
      from: new Date(from * 1000),
      until: new Date(until * 1000),
    })),
    recoveryGaps: listRecoveryGaps(logChains, nodes),
  });
}

/** The output of `ha-cluster release --json`. */
export function formatReleasesJson(servers: readonly ServerReleases[], errors: readonly string[]): string {
  return formatJson({
    servers: servers.map((server) => ({
      name: server.name,
      running: server.running,
      previous: server.previous ?? null,
      inStackFile: server.inStackFile ?? null,
      installed: server.installed,
      failed: server.failed,
      origins: server.origins,
    })),
    errors,
  });
}

/** The output of `ha-cluster server status --json`. */
export function formatBackendStatusJson(statesByBalancer: BackendStatesByBalancer, servers: readonly string[]): string {
  return formatJson({
    servers: servers.map((server) => ({
      name: server,
      loadBalancers: listReachableBalancers(statesByBalancer).map(([name, state]) => ({
        name,
        drained: isDrained(state, server),
        connections: countOpenConnections(state, server),
        backends: state.backendServers
          .filter((entry) => entry.server === server)
          .map(({ backend, status }) => ({ name: backend, status })),
      })),
    })),
    errors: describeUnreachableBalancers(statesByBalancer),
  });
}
