import type { Bind } from "../plan/haproxy";
import type { Plan } from "../plan/plan";
import { databaseOf } from "../tiers/database/cluster";
import { fileIn } from "./files";

export const placeText = ({ address, port }: Bind): string => `${address}:${port}`;

/** The distinct database endpoints that these bundles configure, except for the planned one. */
export function endpointsIn(bundles: readonly string[], { database }: Plan): Bind[] {
  return placesIn(bundles, "DATABASE_PORT").filter((each) => !database || placeText(each) !== placeText(database));
}

/** The planned read-only endpoint, if there is one. */
export function readersOf({ database }: Plan): Bind | undefined {
  return database?.readPort === undefined ? undefined : { address: database.address, port: database.readPort };
}

/**
 * The distinct read-only endpoints that these bundles configure, except for those on which the load balancers will
 * listen anyway.
 *
 * @param bundles bundles of servers of any role
 * @returns undefined if every application already uses the planned read-only endpoint
 */
export function readersIn(bundles: readonly string[], plan: Plan): Bind[] | undefined {
  const planned = readersOf(plan);
  const appBundles = bundles.filter((text) => placesIn([text], "DATABASE_PORT").length > 0);
  const format = (endpoints: Bind[]): string => endpoints.map(placeText).join();
  if (appBundles.every((text) => format(placesIn([text], "DATABASE_READ_PORT")) === format(planned ? [planned] : [])))
    return undefined;
  const served = [databaseOf(plan), ...(planned ? [planned] : []), ...endpointsIn(appBundles, plan)].map(placeText);
  return placesIn(appBundles, "DATABASE_READ_PORT").filter((each) => !served.includes(placeText(each)));
}

function placesIn(bundles: readonly string[], variable: string): Bind[] {
  const found = bundles.flatMap((text) => {
    const environment = fileIn(text, "/etc/ha-cluster/app.env");
    const [, address] = /^DATABASE_HOST=(.+)$/m.exec(environment) ?? [];
    const [, port] = new RegExp(`^${variable}=(\\d+)$`, "m").exec(environment) ?? [];
    return address !== undefined && port !== undefined ? [{ address, port: Number(port) }] : [];
  });
  return [...new Map(found.map((each) => [placeText(each), each])).values()];
}
