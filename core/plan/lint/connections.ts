import type { Problem } from "../../config/problems";
import { formatKeyPath } from "../../config/schema/messages";
import { isDefaultCapacity, countConcurrentRequests } from "../../tiers/app/capacity";
import { getAppRuntime } from "../../tiers/app/runtimes";
import { getDatabaseEngine } from "../../tiers/database/engines";
import type { Plan } from "../plan";

/**
 * Warns if `processes` or `threads` were set so that the applications can need more connections than the database
 * accepts.
 */
export function* warnTooManyDatabaseConnections({ appServers, database }: Plan): Iterable<Problem> {
  const customized = appServers.find((node) => !isDefaultCapacity(node.capacity, getAppRuntime(node)));
  if (!customized || !database) return;
  const requests = appServers.reduce((sum, { capacity }) => sum + countConcurrentRequests(capacity), 0);
  const { defaultMaxConnections, title } = getDatabaseEngine(database);
  if (requests <= defaultMaxConnections) return;
  yield {
    path: formatKeyPath(["appServers", customized.group]),
    cause: `the application servers together handle ${requests} concurrent requests, each of which may hold a database connection, but ${title} accepts only ${defaultMaxConnections}`,
    hint: "lower `processes` or `threads`, use a connection pool, or raise the database's `max_connections`",
  };
}
