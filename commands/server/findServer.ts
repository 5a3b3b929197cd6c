import { findClosestMatch } from "../../core/config/schema/messages.ts";
import { detectDeployedDatabaseEngine } from "../../core/tiers/database/engines.ts";
import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";

export interface DrainTargetServer {
  server: string;
  /** The cloud ID of the server, or `-` if this stack does not manage it. */
  machine: string;
  /**
   * A message that explains why the server cannot be drained and what to do instead. Set for load balancers, data store
   * servers and database servers that elect their primary.
   */
  undrainableHint?: string;
}

/**
 * Resolves a name from the command line to a server in the HAProxy configuration.
 *
 * @param name a host name or server ID
 * @param known the names of all servers in the HAProxy configuration
 * @throws if HAProxy has no such server
 */
export function resolveDrainTargetServer(
  name: string,
  { machines }: Pick<DeployedCluster, "machines">,
  known: readonly string[],
): DrainTargetServer {
  const found = machines.find((each) => each.id === name || each.name === name);
  const server = found?.name ?? name;
  if (found?.role === "load-balancer")
    return {
      ...{ server, machine: "-" },
      undrainableHint: `${server} is a load balancer and cannot be drained. It hands over its VIPs instead (docs/fail-over.md). To update and reboot it, run: ha-cluster patch --only ${found.id} --reboot always`,
    };
  if (found?.role === "store")
    return {
      ...{ server, machine: "-" },
      undrainableHint: `${server} belongs to a store and cannot be drained, because the store manages its own failover. To update and reboot it, run: ha-cluster patch --only ${found.id} --reboot always`,
    };
  if (found?.role === "storage")
    throw new Error(
      `${server} is a storage server and receives no requests from the load balancers. To update and reboot it, run: ha-cluster patch --only ${found.id} --reboot always`,
    );
  // The database's leader election ignores HAProxy's drain state, so a drained server could become the primary.
  if (found && detectDeployedDatabaseEngine(found.files)?.engine.writerSelection === "elected")
    return {
      ...{ server, machine: "-" },
      undrainableHint: `${server} cannot be drained, because the database servers elect their writer and manage their own failover. To update and reboot it, run: ha-cluster patch --only ${found.id} --reboot always`,
    };
  if (known.includes(server)) return { server, machine: found?.server?.id ?? "-" };
  if (found?.role === "witness") throw new Error(`${server} is a witness and receives no requests`);
  if (found)
    throw new Error(`${server} receives no requests from the load balancers, because no service uses its group`);
  const suggestion = findClosestMatch(name, [
    ...known,
    ...machines.filter(({ role }) => role !== "load-balancer").map(({ id }) => id),
  ]);
  const hint = suggestion === undefined ? "" : ` Did you mean ${suggestion}?`;
  throw new Error(`Unknown server ${name}.${hint} Available servers: ${known.join(", ")}`);
}
