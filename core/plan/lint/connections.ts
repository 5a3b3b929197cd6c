import type { Problem } from "../../config/problems";
import { formatKeyPath } from "../../config/schema/messages";
import { isDefaultCapacity, concurrentRequestsOf } from "../../tiers/app/capacity";
import { runtimeOf } from "../../tiers/app/runtimes";
import { engineOf } from "../../tiers/database/engines";
import type { Plan } from "../plan";

/**
 * Warns if `processes` or `threads` were set so that the applications can need more connections than the database
 * accepts.
 */
export function* warnDatabaseConnections({ appServers, database }: Plan): Iterable<Problem> {
  const customized = appServers.find((node) => !isDefaultCapacity(node.capacity, runtimeOf(node)));
  if (!customized || !database) return;
  const requests = appServers.reduce((sum, { capacity }) => sum + concurrentRequestsOf(capacity), 0);
  const { connections, title } = engineOf(database);
  if (requests <= connections) return;
  yield {
    path: formatKeyPath(["appServers", customized.group]),
    cause: `the application servers together handle ${requests} concurrent requests, each of which may hold a database connection, but ${title} accepts only ${connections}`,
    hint: "lower `processes` or `threads`, use a connection pool, or raise the database's `max_connections`",
  };
}
