import type { Problem } from "../problems";
import { names, type Draft } from "../schema/draft";
import { listNames, nearest, pathText, quote, type PathPart } from "../schema/messages";

const SOURCES = ["existing", "openstack"];

/** Keys that apply only when ha-cluster creates the servers in OpenStack. */
const ONLY_MADE: PathPart[][] = [
  ["clusterName"],
  ["database"],
  ["backup"],
  ["stores"],
  ["mayDelete"],
  ["mayReplace"],
  ["mayDestroy"],
  ["image"],
  ["loadBalancers"],
  ["nameservers"],
  ["ssh"],
  ["external", "network"],
  ["external", "reserveVips"],
  ["external", "ipv4", "loadBalancers"],
  ["external", "ipv6", "firstSubnet"],
  ["internal", "builtAs"],
  ["interfaces", "server"],
  ["secretVersions", "databasePassword"],
  ["secretVersions", "sshKey"],
  ["secretVersions", "hostKeys"],
];
const ONLY_MADE_PER_GROUP = ["flavor", "image", "perDatacenter", "readsPasswordFile", "slots", "uses"];

/** Group keys that apply only when ha-cluster deploys the application. */
const ONLY_RUN = [
  "environment",
  "keepReleases",
  "migrate",
  "processes",
  "release",
  "runtime",
  "secrets",
  "threads",
  "workers",
];

/** Keys that apply only to existing hosts. */
const ONLY_EXISTING: PathPart[][] = [
  ["machines", "privateKey"],
  ["machines", "configureIpv6"],
  ["machines", "acceptLostRules"],
  ["machines", "loadBalancers"],
];
const ONLY_EXISTING_PER_GROUP = ["addresses", "hosts"];

/**
 * Reports keys that have no effect with the configured `machines.source`, so that they are not silently ignored.
 *
 * @param raw the configuration as written; the draft also contains defaults for absent keys
 */
export function* checkSource(
  { machines, appServers, datacenters }: Draft,
  raw: Record<string, unknown>,
): Generator<Problem> {
  const source = machines?.source;
  if (source === undefined) return;
  if (!SOURCES.includes(source)) {
    const suggestion = nearest(source, SOURCES);
    yield {
      path: "machines.source",
      cause: `${quote(source)} is not a supported machine source; supported: ${listNames(SOURCES)}`,
      mend: suggestion === undefined ? `use one of ${listNames(SOURCES)}` : `did you mean \`${suggestion}\`?`,
    };
    return;
  }
  const groups = names(appServers);
  const perGroup = (keys: string[], groupNames = groups): PathPart[][] =>
    groupNames.flatMap((group) => keys.map((key): PathPart[] => ["appServers", group, key]));
  const usesExistingHosts = source === "existing";
  const inapplicable = usesExistingHosts
    ? [
        ...ONLY_MADE,
        ...perGroup(ONLY_MADE_PER_GROUP),
        ...names(datacenters).map((name) => ["datacenters", name, "witness"]),
      ]
    : [...ONLY_EXISTING, ...perGroup(ONLY_EXISTING_PER_GROUP)];
  for (const path of inapplicable.filter((path) => isWritten(raw, path))) {
    yield {
      path: pathText(path),
      cause: usesExistingHosts
        ? "applies only to servers that ha-cluster creates, but `machines.source` is `existing`"
        : "applies only to existing hosts, but `machines.source` is `openstack`",
      mend: usesExistingHosts ? "remove it" : "remove it, or set `source: existing`",
    };
  }
  const unmanagedGroups = usesExistingHosts
    ? groups.filter((group) => !isWritten(raw, ["appServers", group, "hosts"]))
    : [];
  for (const path of perGroup(ONLY_RUN, unmanagedGroups).filter((each) => isWritten(raw, each))) {
    yield {
      path: pathText(path),
      cause: "applies only when ha-cluster deploys the application, but `addresses` lists unmanaged servers",
      mend: "remove it, or list the servers under `hosts` instead of `addresses`",
    };
  }
}

function isWritten(raw: unknown, path: readonly PathPart[]): boolean {
  let value = raw;
  for (const part of path) {
    if (typeof value !== "object" || value === null || !Object.hasOwn(value, part)) return false;
    value = (value as Record<PathPart, unknown>)[part];
  }
  return true;
}
