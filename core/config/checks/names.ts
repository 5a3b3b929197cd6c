import { countServersByDatacenter } from "../../tiers/app/countServersByDatacenter.ts";
import type { Problem } from "../problems.ts";
import { hasKey, sortedKeys, sortedEntries, type PartialStackFile } from "../schema/draft.ts";
import { formatNameList, formatKeyPath, quote } from "../schema/messages.ts";
import { servingDatacenterNames } from "./quorum.ts";

/** Group names that would clash with the IDs of load balancers (lb-…) and database servers (db-…). */
const RESERVED_APP_GROUP_NAMES = ["db", "lb"];

/** Service names that would clash with generated HAProxy sections: the database backend, http-in and https-in. */
const RESERVED_SERVICES = ["database"];
const RESERVED_TCP_SERVICES = ["http", "https"];

/** The maximum length of a host name label (RFC 1035). */
const MAX_HOSTNAME_LENGTH = 63;

export function* checkNames(draft: PartialStackFile, stack: string): Generator<Problem> {
  yield* checkCustomerName(draft, stack);
  for (const [map, maxLength] of [
    ["datacenters", 15],
    ["appServers", 15],
    ["vips", 31],
    ["services", 31],
    ["certificates", 31],
  ] as const) {
    for (const name of sortedKeys(draft[map])) {
      if (isValidName(name, maxLength)) continue;
      yield {
        path: formatKeyPath([map, name]),
        cause: `${quote(name)} is not a valid name`,
        hint: describeNameRule(maxLength),
      };
    }
  }
  for (const [name, group] of sortedEntries(draft.appServers)) {
    const serversNamed = group?.serversNamed;
    const path = serversNamed === undefined ? ["appServers", name] : ["appServers", name, "serversNamed"];
    if (serversNamed !== undefined && !isValidName(serversNamed, 15))
      yield {
        path: formatKeyPath(path),
        cause: `${quote(serversNamed)} is not a valid name`,
        hint: describeNameRule(15),
      };
    if (!RESERVED_APP_GROUP_NAMES.includes(serversNamed ?? name)) continue;
    yield {
      path: formatKeyPath(path),
      cause: `\`${serversNamed ?? name}\` is reserved: ha-cluster names its own servers ${serversNamed ?? name}-…`,
      hint: "choose a different name for the group",
    };
  }
  for (const [name, service] of sortedEntries(draft.services)) {
    if (!RESERVED_SERVICES.includes(name) && !(service?.tcp !== undefined && RESERVED_TCP_SERVICES.includes(name)))
      continue;
    yield {
      path: `services.${name}`,
      cause: `\`${name}\` is reserved: the generated HAProxy configuration already uses this name`,
      hint: "choose a different name for the service",
    };
  }
  if (draft.clusterName !== undefined && !isValidName(draft.clusterName, 31))
    yield {
      path: "clusterName",
      cause: `${quote(draft.clusterName)} is not a valid cluster name`,
      hint: describeNameRule(31),
    };
  yield* checkServerNames(draft, draft.customer ?? stack);
  yield* checkInterfaces(draft);
  if (draft.ssh?.user !== undefined && !/^[a-z_][a-z0-9_-]{0,31}$/.test(draft.ssh.user)) {
    yield {
      path: "ssh.user",
      cause: `${quote(draft.ssh.user)} is not a valid user name`,
      hint: "use the image's default user, for example debian",
    };
  }
}

function isValidName(name: string, maxLength: number): boolean {
  return name.length <= maxLength && /^[a-z][a-z0-9-]*$/.test(name);
}

function describeNameRule(maxLength: number): string {
  return `use at most ${maxLength} lowercase letters, digits and hyphens, starting with a letter`;
}

function* checkCustomerName(draft: PartialStackFile, stack: string): Generator<Problem> {
  const { customer } = draft;
  if (customer !== undefined) {
    if (!isValidName(customer, 31))
      yield { path: "customer", cause: `${quote(customer)} is not a valid customer name`, hint: describeNameRule(31) };
  } else if (!hasKey(draft, "customer") && !isValidName(stack, 31)) {
    yield {
      path: "customer",
      cause: `is missing, and its default, the stack name ${quote(stack)}, is not a valid customer name`,
      hint: `add \`customer\`: ${describeNameRule(31)}`,
    };
  }
}

/**
 * Checks that server IDs are unique and fit in a host name. An ID consists of role or group, datacenter and number
 * (`app-dc1-2`), so different names can combine to the same ID.
 */
function* checkServerNames(draft: PartialStackFile, customer: string): Generator<Problem> {
  const datacenters = servingDatacenterNames(draft.datacenters);
  const owners = nonAppServerIds(draft);
  for (const [group, servers] of sortedEntries(draft.appServers)) {
    const path = `appServers.${group}`;
    const ids = appServerIds(group, servers, datacenters);
    const duplicate = ids.find((id) => owners.has(id));
    if (duplicate !== undefined) {
      yield {
        path,
        cause: `would create server ${duplicate}, but ${owners.get(duplicate)} already uses that name`,
        hint: "rename the group or the datacenter",
      };
    }
    for (const id of ids) owners.set(id, path);
    const hostnames = hasKey(servers, "hosts") ? [] : ids.map((id) => `${customer}-${id}`);
    const tooLong = hostnames.find((name) => name.length > MAX_HOSTNAME_LENGTH);
    if (tooLong !== undefined) {
      yield {
        path,
        cause: `would create server ${tooLong}, whose name has ${tooLong.length} characters; the limit for a host name is ${MAX_HOSTNAME_LENGTH}`,
        hint: "shorten the customer, group or datacenter name",
      };
    }
  }
}

/** Maps the ID of every server except application servers to the stack key that defines it. */
export function nonAppServerIds({
  datacenters,
  stores,
  storage,
  machines,
}: Pick<PartialStackFile, "datacenters" | "stores" | "storage" | "machines">): Map<string, string> {
  const storeKeys = sortedKeys(stores).map((name) => [name, `stores.${name}`] as const);
  return new Map(
    sortedKeys(datacenters).flatMap((name) => {
      const roleKeys: Record<string, string> = servingDatacenterNames(datacenters).includes(name)
        ? { lb: "loadBalancers", db: "database" }
        : { witness: `datacenters.${name}` };
      if (storage && storage.nfs === undefined) roleKeys["storage"] = "storage";
      if (machines?.compact) roleKeys["host"] = "machines.compact";
      return [...Object.entries(roleKeys), ...storeKeys].map(([kind, key]) => [`${kind}-${name}`, key] as const);
    }),
  );
}

/** Returns the server IDs of an application group. Datacenters without a valid server count are skipped. */
export function appServerIds(
  group: string,
  servers: NonNullable<PartialStackFile["appServers"]>[string],
  datacenters: readonly string[],
): string[] {
  if (servers?.hosts)
    return sortedKeys(servers.hosts).map((hostname) => `${servers.serversNamed ?? group}-${hostname}`);
  return Object.entries(countServersByDatacenter(servers?.perDatacenter ?? 0, datacenters)).flatMap(
    ([datacenter, length]) =>
      Array.from({ length }, (_, index) => `${servers?.serversNamed ?? group}-${datacenter}-${index + 1}`),
  );
}

function* checkInterfaces({ interfaces }: PartialStackFile): Generator<Problem> {
  for (const [role, name] of sortedEntries(interfaces)) {
    // Linux allows at most 15 bytes and no slash or space. A colon would denote an alias in ifupdown.
    if (name === undefined || (/^[A-Za-z0-9_.-]{1,15}$/.test(name) && !/^\.\.?$/.test(name))) continue;
    yield {
      path: `interfaces.${role}`,
      cause: `${quote(name)} is not a valid network interface name`,
      hint: "use the name shown by `ip link` (at most 15 characters), for example eth0",
    };
  }
  if (interfaces?.external !== undefined && interfaces.external === interfaces.internal) {
    yield {
      path: "interfaces.internal",
      cause: `${quote(interfaces.internal)} is already the external interface`,
      hint: `load balancers have one interface per network; give ${formatNameList(["external", "internal"])} different names`,
    };
  }
}
