import type { Problem } from "../problems";
import { names, type Draft } from "../schema/draft";
import { listNames, nearest, pathText, quote, type PathPart } from "../schema/messages";

const SOURCES = ["existing", "openstack"];

/** Keys that describe machines to be made. */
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

/** Keys that describe an application which this program runs. */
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

/** Keys that describe machines which exist. */
const ONLY_EXISTING: PathPart[][] = [
  ["machines", "privateKey"],
  ["machines", "configureIpv6"],
  ["machines", "acceptLostRules"],
  ["machines", "loadBalancers"],
];
const ONLY_EXISTING_PER_GROUP = ["addresses", "hosts"];

/**
 * Reports keys that mean nothing with the machines' source: whoever wrote them expects something of them.
 *
 * @param raw the stack file as it stands, since the draft has defaults for keys that nobody wrote
 */
export function* checkSource(
  { machines, appServers, datacenters }: Draft,
  raw: Record<string, unknown>,
): Generator<Problem> {
  const source = machines?.source;
  if (source === undefined) return;
  if (!SOURCES.includes(source)) {
    const meant = nearest(source, SOURCES);
    yield {
      path: "machines.source",
      cause: `${quote(source)} is no source of machines; ${listNames(SOURCES)} are`,
      mend: meant === undefined ? `write one of ${listNames(SOURCES)}` : `did you mean \`${meant}\`?`,
    };
    return;
  }
  const groups = names(appServers);
  const perGroup = (keys: string[], of = groups): PathPart[][] =>
    of.flatMap((group) => keys.map((key): PathPart[] => ["appServers", group, key]));
  const existing = source === "existing";
  const superfluous = existing
    ? [
        ...ONLY_MADE,
        ...perGroup(ONLY_MADE_PER_GROUP),
        ...names(datacenters).map((name) => ["datacenters", name, "witness"]),
      ]
    : [...ONLY_EXISTING, ...perGroup(ONLY_EXISTING_PER_GROUP)];
  for (const path of superfluous.filter((path) => isWritten(raw, path))) {
    yield {
      path: pathText(path),
      cause: existing
        ? "describes machines to be made, but `machines.source` is `existing`: this program makes none"
        : "describes machines that exist, but `machines.source` is `openstack`: they are made",
      mend: existing ? "remove it" : "remove it, or write `source: existing`",
    };
  }
  const theirs = existing ? groups.filter((group) => !isWritten(raw, ["appServers", group, "hosts"])) : [];
  for (const path of perGroup(ONLY_RUN, theirs).filter((each) => isWritten(raw, each))) {
    yield {
      path: pathText(path),
      cause: "describes an application that this program runs, but `addresses` names servers that somebody else runs",
      mend: "remove it, or describe the servers under `hosts` instead of `addresses`",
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
