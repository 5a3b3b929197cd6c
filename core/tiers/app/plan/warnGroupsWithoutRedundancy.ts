import type { Problem } from "../../../config/problems.ts";
import { formatKeyPath } from "../../../config/schema/messages.ts";
import type { Plan } from "../../../plan/plan.ts";

/** Warns about each group of cloud servers that does not survive the loss of a server or of a datacenter. */
export function* warnGroupsWithoutRedundancy({ appServers }: Plan): Iterable<Problem> {
  for (const [name, servers] of Map.groupBy(appServers, ({ group }) => group)) {
    const { datacenter, host } = servers[0]!;
    if (host || servers.some((each) => each.datacenter !== datacenter)) continue;
    yield {
      path: formatKeyPath(["appServers", name, "perDatacenter"]),
      cause:
        servers.length === 1
          ? "gives the group one server, which is not highly available: the application is down during each deployment, restart and failure"
          : `puts all servers in ${datacenter}, which is not highly available: the application is down if that datacenter fails`,
      hint: "unless that is acceptable, as for a staging copy, add a server in another datacenter",
    };
  }
}
