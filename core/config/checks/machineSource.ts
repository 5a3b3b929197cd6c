import type { Problem } from "../problems.ts";
import { sortedKeys, type PartialStackFile } from "../schema/draft.ts";
import { formatNameList, findClosestMatch, formatKeyPath, quote, type KeyPathSegment } from "../schema/messages.ts";
import { APP_OPTION_KEYS } from "../../tiers/app/options.ts";
import { MACHINE_SOURCES } from "../../base/machineSources.ts";
import { checkHostKeysDiffer } from "../../hosts/checks/login.ts";

/** The sections that have a role's `flavor`, `image`, `bootVolume` and `guest`. */
export const ROLE_KEYS = [["loadBalancers"], ["database"], ["storage"], ["stores", "*"], ["appServers", "*"]];

/** Stack file keys that apply only when ha-cluster creates the servers in OpenStack. `*` stands for any name. */
const CLOUD_ONLY_KEYS: KeyPathSegment[][] = [
  ["image"],
  ["mayReplace"],
  ["datacenters", "*", "availabilityZone"],
  ["external", "network"],
  ["external", "routed"],
  ["external", "reserveVips"],
  ["external", "ipv6", "slaac"],
  ...ROLE_KEYS.flatMap((tier) => ["flavor", "image", "bootVolume"].map((key) => [...tier, key])),
  ["storage", "volumeType"],
  ["storage", "volumeZone"],
];

/** Stack file keys that apply only when ha-cluster owns the servers. */
const OWNED_SERVER_KEYS: KeyPathSegment[][] = [
  ["machines", "compact"],
  ["clusterName"],
  ["database"],
  ["backup"],
  ["stores"],
  ["storage"],
  ["mayDelete"],
  ["mayReplace"],
  ["image"],
  ["loadBalancers"],
  ["nameservers"],
  ["ssh"],
  ["external", "network"],
  ["external", "routed"],
  ["external", "reserveVips"],
  ["external", "ipv4", "loadBalancers"],
  ["external", "ipv6", "firstSubnet"],
  ["external", "ipv6", "slaac"],
  ["internal", "builtAs"],
  ["internal", "gateway"],
  ["interfaces", "server"],
  ["secretVersions", "databasePassword"],
  ["secretVersions", "sshKey"],
  ["secretVersions", "hostKeys"],
];
const OWNED_APP_SERVER_SETTINGS = [
  "bootVolume",
  "connectionUrls",
  "database",
  "deployKeys",
  "flavor",
  "image",
  "perDatacenter",
  "readsPasswordFile",
  "shared",
  "slots",
  "uses",
];

/** Stack file keys of an application server group that apply only when ha-cluster deploys the application. */
const MANAGED_APPLICATION_KEYS = [
  "environment",
  "keepReleases",
  "migrate",
  "processes",
  "release",
  "runtime",
  "secrets",
  "threads",
  "workers",
  ...APP_OPTION_KEYS.filter((key) => !OWNED_APP_SERVER_SETTINGS.includes(key)),
];

/** Stack file keys that apply only to existing hosts (`machines.source: existing`). */
const EXISTING_HOST_ONLY_SETTINGS: KeyPathSegment[][] = [
  ["machines", "privateKey"],
  ["machines", "configureIpv6"],
  ["machines", "acceptLostRules"],
  ["machines", "loadBalancers"],
];
const EXISTING_HOST_ONLY_APP_SETTINGS = ["addresses", "hosts"];

/**
 * Reports keys that have no effect with the configured `machines.source`, so that they are not silently ignored.
 *
 * @param raw the configuration as written; the first argument also contains defaults for absent keys
 */
export function* checkMachineSource(
  { machines, appServers, datacenters }: PartialStackFile,
  raw: Record<string, unknown>,
): Generator<Problem> {
  const source = machines?.source;
  if (source === undefined) return;
  if (!MACHINE_SOURCES.some((each) => each === source)) {
    const suggestion = findClosestMatch(source, MACHINE_SOURCES);
    yield {
      path: "machines.source",
      cause: `${quote(source)} is not a supported machine source; supported: ${formatNameList(MACHINE_SOURCES)}`,
      hint:
        suggestion === undefined ? `use one of ${formatNameList(MACHINE_SOURCES)}` : `did you mean \`${suggestion}\`?`,
    };
    return;
  }
  const groups = sortedKeys(appServers);
  const perGroup = (keys: string[], groupNames = groups): KeyPathSegment[][] =>
    groupNames.flatMap((group) => keys.map((key): KeyPathSegment[] => ["appServers", group, key]));
  const usesExistingHosts = source === "existing";
  const inapplicable = usesExistingHosts
    ? [
        ...OWNED_SERVER_KEYS,
        ...perGroup(OWNED_APP_SERVER_SETTINGS),
        ...sortedKeys(datacenters).map((name) => ["datacenters", name, "witness"]),
      ]
    : [...EXISTING_HOST_ONLY_SETTINGS, ...perGroup(EXISTING_HOST_ONLY_APP_SETTINGS)];
  for (const path of inapplicable.filter((path) => hasKeyAtPath(raw, path))) {
    yield {
      path: formatKeyPath(path),
      cause: usesExistingHosts
        ? "applies only to servers that ha-cluster creates, but `machines.source` is `existing`"
        : `applies only to existing hosts, but \`machines.source\` is \`${source}\``,
      hint: usesExistingHosts ? "remove it" : "remove it, or set `source: existing`",
    };
  }
  if (source === "dedicated") {
    for (const path of listInapplicableKeys(raw))
      yield {
        path: formatKeyPath(path),
        cause: "needs a cloud, but `machines.source` is `dedicated`",
        hint: "remove it",
      };
    yield* checkHostKeysDiffer(machines?.hostKeys);
  } else if (hasKeyAtPath(raw, ["machines", "hostKeys"]))
    yield {
      path: "machines.hostKeys",
      cause: `applies only to dedicated hosts, but \`machines.source\` is \`${source}\``,
      hint: "remove it, or set `source: dedicated`",
    };
  const unmanagedGroups = usesExistingHosts
    ? groups.filter((group) => !hasKeyAtPath(raw, ["appServers", group, "hosts"]))
    : [];
  for (const path of perGroup(MANAGED_APPLICATION_KEYS, unmanagedGroups).filter((each) => hasKeyAtPath(raw, each))) {
    yield {
      path: formatKeyPath(path),
      cause: "applies only when ha-cluster deploys the application, but `addresses` lists unmanaged servers",
      hint: "remove it, or list the servers under `hosts` instead of `addresses`",
    };
  }
}

/** Lists the keys of a configuration that need a cloud or owned servers, which its `machines.source` does not have. */
export function listInapplicableKeys(raw: Record<string, unknown>): KeyPathSegment[][] {
  const source = (raw["machines"] as { source?: unknown } | null | undefined)?.source;
  const patterns = source === "existing" ? OWNED_SERVER_KEYS : source === "dedicated" ? CLOUD_ONLY_KEYS : [];
  return patterns.flatMap((pattern) => findKeys(raw, pattern));
}

export function findKeys(value: unknown, [first, ...rest]: KeyPathSegment[]): KeyPathSegment[][] {
  if (first === undefined) return [[]];
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value)
    .filter(([key]) => first === "*" || key === first)
    .flatMap(([key, child]) => findKeys(child, rest).map((path) => [key, ...path]));
}

export function hasKeyAtPath(raw: unknown, path: readonly KeyPathSegment[]): boolean {
  let value = raw;
  for (const part of path) {
    if (typeof value !== "object" || value === null || !Object.hasOwn(value, part)) return false;
    value = (value as Record<KeyPathSegment, unknown>)[part];
  }
  return true;
}
