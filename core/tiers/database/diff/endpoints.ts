import { isDeepStrictEqual } from "node:util";
import type { Bind } from "../../balancer/plan/haproxy.ts";
import type { Plan } from "../../../plan/plan.ts";
import { requireDatabaseCluster } from "../cluster.ts";
import { ServerConfig } from "../../../state/ServerFiles.ts";

export const formatEndpoint = ({ address, port }: Bind): string => `${address}:${port}`;

/** Lists the distinct database endpoints in these servers' configuration files, except for the planned endpoint. */
export function findOldDatabaseEndpoints(configs: readonly ServerConfig[], { database }: Plan): Bind[] {
  return listEndpoints(configs, "database").filter(
    (each) => !database || formatEndpoint(each) !== formatEndpoint(database),
  );
}

/** The planned read-only database endpoint, if there is one. */
export function plannedReadEndpoint({ database }: Plan): Bind | undefined {
  return database?.readPort === undefined ? undefined : { address: database.address, port: database.readPort };
}

/**
 * The distinct read-only database endpoints in these configuration files, except for those on which the load balancers
 * will listen anyway.
 *
 * @param configs the configurations of servers of any role
 * @returns undefined if every application already uses the planned read-only endpoint
 */
export function findOldReadEndpoints(configs: readonly ServerConfig[], plan: Plan): Bind[] | undefined {
  const planned = plannedReadEndpoint(plan);
  const apps = configs.filter(({ appEndpoints }) => appEndpoints.database);
  if (apps.every(({ appEndpoints }) => isDeepStrictEqual(appEndpoints.databaseReader, planned))) return undefined;
  const served = [
    requireDatabaseCluster(plan),
    ...(planned ? [planned] : []),
    ...findOldDatabaseEndpoints(apps, plan),
  ].map(formatEndpoint);
  return listEndpoints(apps, "databaseReader").filter((each) => !served.includes(formatEndpoint(each)));
}

function listEndpoints(configs: readonly ServerConfig[], kind: "database" | "databaseReader"): Bind[] {
  const found = configs.flatMap(({ appEndpoints }) => appEndpoints[kind] ?? []);
  return [...new Map(found.map((each) => [formatEndpoint(each), each])).values()];
}
