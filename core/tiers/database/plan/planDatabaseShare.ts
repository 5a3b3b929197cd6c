import { countConcurrentRequests } from "../../app/capacity.ts";
import { getAppRuntime } from "../../app/runtimes.ts";
import type { DatabaseCluster } from "../cluster.ts";
import { getDatabaseEngine } from "../engines.ts";
import type { AppServer } from "../../../plan/servers.ts";

/** The rest of the connection limit is left for jobs, migrations, backups and operators. */
const APPLICATION_FRACTION = 0.9;

/**
 * Divides the database's connections, less those of fixed worker counts, among the automatically sized servers.
 * Returns the number of workers that each of them may start.
 */
export function planDatabaseShare(servers: readonly AppServer[], database: DatabaseCluster): number {
  const limit = getDatabaseEngine(database).getConnectionLimit(database.serverSettings ?? {});
  let [fixed, autoSized] = [0, 0];
  for (const server of servers) {
    const perWorker = getAppRuntime(server).countConnectionsPerWorker?.(server) ?? 1;
    fixed += server.workers.length;
    if (server.capacity.isAutoSized) autoSized += perWorker;
    else fixed += perWorker * countConcurrentRequests(server.capacity);
  }
  return Math.max(0, Math.floor((limit * APPLICATION_FRACTION - fixed) / Math.max(1, autoSized)));
}
