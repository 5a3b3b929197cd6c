import { countConcurrentRequests } from "../../app/capacity.ts";
import { getAppRuntime } from "../../app/runtimes.ts";
import type { DatabaseCluster } from "../cluster.ts";
import { getDatabaseEngine } from "../engines.ts";
import type { AppServer } from "../../../plan/servers.ts";

/** The rest of the connection limit is left for jobs, migrations, backups and operators. */
const APPLICATION_FRACTION = 0.9;

/** A server starts its workers in sets, and at least two sets whatever its share; see size-workers.sh. */
const SET_SIZE = 13;
const MIN_WORKERS = 2 * SET_SIZE;

interface GroupShare {
  name: string;
  servers: number;
  connectionsPerWorker: number;
  share: number;
  /** The share that the group gets if there is room. */
  wanted: number;
  isGrowing: boolean;
}

/**
 * Divides the database's connections, less those of fixed worker counts, among the automatically sized servers.
 * Returns the number of workers that each server of a group may start, by group.
 *
 * A group keeps its deployed share, and a growing group gets the remaining connections. They are redistributed only if
 * that is less than the minimum that its servers need.
 *
 * @param deployed the share that each server has, by server ID
 */
export function planDatabaseShares(
  servers: readonly AppServer[],
  database: DatabaseCluster,
  deployed: Partial<Record<string, number>> = {},
): Map<string, number> {
  const limit = getDatabaseEngine(database).getConnectionLimit(database.serverSettings ?? {});
  const countPerWorker = (server: AppServer): number => getAppRuntime(server).countConnectionsPerWorker?.(server) ?? 1;
  const countFixed = (server: AppServer): number =>
    server.workers.length +
    (server.capacity.isAutoSized ? 0 : countPerWorker(server) * countConcurrentRequests(server.capacity));
  const available = limit * APPLICATION_FRACTION - sum(servers.map(countFixed));
  const autoSized = servers.filter(({ capacity }) => capacity.isAutoSized);
  const equalShare = available / sum(autoSized.map(countPerWorker));

  const groups = [...Map.groupBy(autoSized, ({ group }) => group)].map(([name, nodes]): GroupShare => {
    const connectionsPerWorker = countPerWorker(nodes[0]!);
    const known = nodes.flatMap(({ id }) => deployed[id] ?? []);
    const current = known.length > 0 ? Math.min(...known) : 0;
    const isGrowing = known.length < nodes.length;
    const share = roundShare(isGrowing ? 0 : current, connectionsPerWorker);
    const wanted = Math.max(current, equalShare);
    return { name, servers: nodes.length, connectionsPerWorker, share, wanted, isGrowing };
  });
  const fits = (): boolean => sum(groups.map(countConnections)) <= available;
  if (!fits()) return new Map(groups.map((each) => [each.name, roundShare(equalShare, each.connectionsPerWorker)]));
  const growingFirst = groups.toSorted((a, b) => Number(b.isGrowing) - Number(a.isGrowing));
  for (const group of growingFirst) {
    const lowest = group.share;
    group.share = roundShare(group.wanted, group.connectionsPerWorker);
    while (group.share > lowest && !fits()) group.share = roundShare(group.share - 1, group.connectionsPerWorker);
  }
  return new Map(groups.map(({ name, share }) => [name, share]));
}

/**
 * Gives all shares that a server treats alike the same value, so that its files change only if its behavior does. Below
 * the minimum, a worker's second connection is not kept open.
 */
function roundShare(share: number, connectionsPerWorker: number): number {
  if (share >= MIN_WORKERS) return Math.floor(share / SET_SIZE) * SET_SIZE;
  return connectionsPerWorker > 1 ? 0 : MIN_WORKERS;
}

function countConnections({ servers, share, connectionsPerWorker }: GroupShare): number {
  return servers * Math.max(MIN_WORKERS, share * connectionsPerWorker);
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}
