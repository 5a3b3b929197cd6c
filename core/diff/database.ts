import type { Bind } from "../plan/haproxy";
import type { Plan } from "../plan/plan";
import { databaseOf } from "../tiers/database/cluster";
import { fileIn } from "./files";

export const placeText = ({ address, port }: Bind): string => `${address}:${port}`;

/** Where applications with these files look for the database, each once, but for where they are to. */
export function endpointsIn(bundles: readonly string[], { database }: Plan): Bind[] {
  return placesIn(bundles, "DATABASE_PORT").filter((each) => !database || placeText(each) !== placeText(database));
}

/** Where readers are to be. */
export function readersOf({ database }: Plan): Bind | undefined {
  return database?.readPort === undefined ? undefined : { address: database.address, port: database.readPort };
}

/**
 * Where applications look for readers, each once, but for where load balancers are to answer anyway.
 *
 * @param bundles of any servers
 * @returns nothing where all applications among them know what is planned
 */
export function readersIn(bundles: readonly string[], plan: Plan): Bind[] | undefined {
  const planned = readersOf(plan);
  const told = bundles.filter((text) => placesIn([text], "DATABASE_PORT").length > 0);
  const said = (places: Bind[]): string => places.map(placeText).join();
  if (told.every((text) => said(placesIn([text], "DATABASE_READ_PORT")) === said(planned ? [planned] : [])))
    return undefined;
  const answered = [databaseOf(plan), ...(planned ? [planned] : []), ...endpointsIn(told, plan)].map(placeText);
  return placesIn(told, "DATABASE_READ_PORT").filter((each) => !answered.includes(placeText(each)));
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
