import type { Problem } from "../../../config/problems.ts";
import { formatKeyPath } from "../../../config/schema/messages.ts";
import { countConcurrentRequests } from "../../app/capacity.ts";
import { getDatabaseEngine } from "../engines.ts";
import type { Plan } from "../../../plan/plan.ts";

/** Warns if the applications and their workers can need more connections than the database accepts. */
export function* warnTooManyDatabaseConnections({ appServers, database }: Plan): Iterable<Problem> {
  if (!database) return;
  const byGroup = new Map<string, number>();
  for (const { group, capacity, workers } of appServers)
    byGroup.set(group, (byGroup.get(group) ?? 0) + countConcurrentRequests(capacity) + workers.length);
  const needed = [...byGroup.values()].reduce((sum, count) => sum + count, 0);
  const { getConnectionLimit, title } = getDatabaseEngine(database);
  const limit = getConnectionLimit(database.serverSettings ?? {});
  if (needed <= limit) return;
  const [largestGroup] = [...byGroup].sort(([, a], [, b]) => b - a)[0]!;
  yield {
    path: formatKeyPath(["appServers", largestGroup]),
    cause: `the application servers together run ${needed} concurrent requests and workers, each of which may hold a database connection, but ${title} is only guaranteed to accept ${limit}`,
    hint: "raise `database.settings.max_connections`, lower `processes` or `threads`, or use a connection pool",
  };
}
