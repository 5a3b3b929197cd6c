import type { Problem } from "../../config/problems";
import { pathText } from "../../config/schema/messages";
import { isUsual, requestsOf } from "../../tiers/app/capacity";
import { runtimeOf } from "../../tiers/app/runtimes";
import { engineOf } from "../../tiers/database/engines";
import type { Plan } from "../plan";

/** Applications that were told to answer more requests than there are connections to the database. */
export function* warnConnections({ appServers, database }: Plan): Iterable<Problem> {
  const told = appServers.find((node) => !isUsual(node.capacity, runtimeOf(node)));
  if (!told || !database) return;
  const requests = appServers.reduce((sum, { capacity }) => sum + requestsOf(capacity), 0);
  const { connections, title } = engineOf(database);
  if (requests <= connections) return;
  yield {
    path: pathText(["appServers", told.group]),
    cause: `all application servers answer ${requests} requests at a time, each of which may hold a connection to the database, and ${title} takes ${connections}`,
    mend: "write fewer `processes` or `threads`, or see to it that applications share connections (a pool), or that each database takes more (`max_connections`)",
  };
}
