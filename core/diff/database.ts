import type { Bind } from "../plan/haproxy";
import type { Plan } from "../plan/plan";
import { requireDatabaseCluster } from "../tiers/database/cluster";
import { fileInBundle } from "./files";

export const formatEndpoint = ({ address, port }: Bind): string => `${address}:${port}`;

/** Lists the distinct database endpoints in these servers' configuration files, except for the planned endpoint. */
export function findOldDatabaseEndpoints(bundles: readonly string[], { database }: Plan): Bind[] {
  return parseDatabaseEndpoints(bundles, "DATABASE_PORT").filter(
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
 * @param bundles the configuration files of servers of any role, as one text per server
 * @returns undefined if every application already uses the planned read-only endpoint
 */
export function findOldReadEndpoints(bundles: readonly string[], plan: Plan): Bind[] | undefined {
  const planned = plannedReadEndpoint(plan);
  const appBundles = bundles.filter((text) => parseDatabaseEndpoints([text], "DATABASE_PORT").length > 0);
  const format = (endpoints: Bind[]): string => endpoints.map(formatEndpoint).join();
  if (
    appBundles.every(
      (text) => format(parseDatabaseEndpoints([text], "DATABASE_READ_PORT")) === format(planned ? [planned] : []),
    )
  )
    return undefined;
  const served = [
    requireDatabaseCluster(plan),
    ...(planned ? [planned] : []),
    ...findOldDatabaseEndpoints(appBundles, plan),
  ].map(formatEndpoint);
  return parseDatabaseEndpoints(appBundles, "DATABASE_READ_PORT").filter(
    (each) => !served.includes(formatEndpoint(each)),
  );
}

function parseDatabaseEndpoints(bundles: readonly string[], variable: string): Bind[] {
  const found = bundles.flatMap((text) => {
    const environment = fileInBundle(text, "/etc/ha-cluster/app.env");
    const [, address] = /^DATABASE_HOST=(.+)$/m.exec(environment) ?? [];
    const [, port] = new RegExp(`^${variable}=(\\d+)$`, "m").exec(environment) ?? [];
    return address !== undefined && port !== undefined ? [{ address, port: Number(port) }] : [];
  });
  return [...new Map(found.map((each) => [formatEndpoint(each), each])).values()];
}
