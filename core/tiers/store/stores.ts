import { elasticsearch } from "./elasticsearch/elasticsearch";
import { mongodb } from "./mongodb/mongodb";
import { redis } from "./redis/redis";
import type { Store } from "./store";

/** By the names that stack files and servers have for them: small letters alone. */
export const STORES: Readonly<Record<string, Store>> = { elasticsearch, mongodb, redis };

export function storeOf(name: string): Store {
  const found = STORES[name];
  if (!found) throw new Error(`no store ${name}`);
  return found;
}

/** The store whose server has this id: NAME-DATACENTER. */
export function storeName({ id }: { id: string }): string {
  return id.split("-")[0]!;
}

/** What a machine of a cluster that stands has, if any. */
export function deployedStore(machine: { id: string; role: string }): Store | undefined {
  return machine.role === "store" ? STORES[storeName(machine)] : undefined;
}

/** In haproxy. No service has a dot in its name, and whoever reads statistics sees how many are to be up. */
export function backendOf(name: string): string {
  return `${name}.${storeOf(name).passes}`;
}

export function isOfStore(section: string): boolean {
  return section.includes(".");
}

/** Whether all servers of this backend but one are down when all is well. */
export function hasOneUp(backend: string): boolean {
  return backend.endsWith(".writer");
}

/** A line for each store that can't do without one of these servers, which are to stop. */
export function withoutMajority(stopped: readonly { id: string; role: string; peers?: readonly string[] }[]): string[] {
  const stores = stopped.flatMap((each) => (each.peers?.length === 1 ? (deployedStore(each) ?? []) : []));
  return [...new Set(stores)]
    .filter(({ needsMajority }) => needsMajority)
    .map(({ title }) => `${title}: STOPS while either of its two servers is away, as one alone is no majority`);
}

/** By which applications are told of it. */
export function variableOf(name: string, what: "HOST" | "PORT" | "USER" | "PASSWORD"): string {
  return `${name.toUpperCase()}_${what}`;
}
