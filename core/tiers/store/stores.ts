import { elasticsearch } from "./elasticsearch/elasticsearch.ts";
import { mongodb } from "./mongodb/mongodb.ts";
import { redis } from "./redis/redis.ts";
import type { Store } from "./store.ts";

/** The stores by their name in the stack file and in server ids. A name must consist of lowercase letters. */
export const STORES: Readonly<Record<string, Store>> = { elasticsearch, mongodb, redis };

export function getStoreDefinition(name: string): Store {
  const found = STORES[name];
  if (!found) throw new Error(`unknown store ${name}`);
  return found;
}

/** Returns the store's name from a server id of the form NAME-DATACENTER. */
export function getStoreNameOfServer({ id }: { id: string }): string {
  return id.split("-")[0]!;
}

/** Returns the store that a deployed server runs, if any. */
export function findStoreOfServer(machine: { id: string; role: string }): Store | undefined {
  return machine.role === "store" ? STORES[getStoreNameOfServer(machine)] : undefined;
}

/** The name of a store's HAProxy backend. The dot distinguishes it from services, and the suffix shows how many servers should be up. */
export function getStoreBackendName(name: string): string {
  return `${name}.${getStoreDefinition(name).serversPassingCheck}`;
}

export function isStoreHaproxySection(section: string): boolean {
  return section.includes(".");
}

/** Whether exactly one server of this HAProxy backend, the writer, is up in a healthy cluster. */
export function isWriterBackend(backend: string): boolean {
  return backend.endsWith(".writer");
}

/** Returns a warning for each store that loses its majority while one of these servers is stopped. */
export function describeMajorityLoss(
  stopped: readonly { id: string; role: string; peers?: readonly string[] }[],
): string[] {
  const stores = stopped.flatMap((each) => (each.peers?.length === 1 ? (findStoreOfServer(each) ?? []) : []));
  return [...new Set(stores)]
    .filter(({ needsMajority }) => needsMajority)
    .map(
      ({ title }) => `${title}: STOPS while either of its two servers is down, because one server is not a majority`,
    );
}

/** The name of an environment variable through which applications find the store. */
export function storeEnvironmentVariableName(name: string, what: "HOST" | "PORT" | "USER" | "PASSWORD"): string {
  return `${name.toUpperCase()}_${what}`;
}
