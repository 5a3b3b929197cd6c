import { readHost } from "../addresses";
import { formatIp } from "../ip";
import type { Problem } from "../problems";
import { isGiven, names, sortedEntries, type Draft } from "../schema/draft";
import { listNames, nearest, pathText, quote } from "../schema/messages";
import { checkFree, checkHostname, checkReach, type Taken } from "./host";

type DraftGroup = NonNullable<NonNullable<Draft["appServers"]>[string]>;

/** What applications run on: the packages of core/tiers/app are those of Debian 12 and 13. */
const RELEASES = ["debian-12", "debian-13"];

const EXAMPLE =
  'write for example `addresses: [198.51.100.31, 198.51.100.32]`; or, to have this program run the application on them, `hosts: { web1: { datacenter: dc1, internal: 198.51.100.31, user: ops, hostKey: "ssh-ed25519 AAAA…" } }`';

/** Servers behind load balancers that exist: somebody else runs them, or this program runs the application on them. */
export function* checkBehind({ appServers, datacenters, internal }: Draft, taken: Taken): Generator<Problem> {
  for (const [name, group] of sortedEntries(appServers)) {
    if (!group) continue;
    const path = pathText(["appServers", name, "addresses"]);
    if (isGiven(group, "hosts")) {
      if (isGiven(group, "addresses")) {
        yield {
          path,
          cause: "names servers that somebody else runs, and `hosts` those that this program runs the application on",
          mend: "leave one of the two; for both make two groups",
        };
      }
      yield* checkHosts(name, group, names(datacenters), internal?.vip, taken);
    } else if (!isGiven(group, "addresses")) {
      yield {
        path,
        cause: "is missing; with machines that exist, the servers' addresses belong here",
        mend: EXAMPLE,
      };
    } else {
      yield* checkAddresses(path, group);
    }
  }
}

function* checkHosts(
  group: string,
  { hosts }: DraftGroup,
  datacenters: readonly string[],
  vip: string | undefined,
  taken: Taken,
): Generator<Problem> {
  if (hosts && names(hosts).length === 0) {
    const path = pathText(["appServers", group, "hosts"]);
    yield { path, cause: "is empty, so nobody would answer", mend: "describe the hosts, by their names" };
  }
  for (const [hostname, host] of sortedEntries(hosts)) {
    const path = pathText(["appServers", group, "hosts", hostname]);
    yield* checkHostname(path, path, hostname, taken);
    if (!host) continue;
    yield* checkReach(path, host, RELEASES);
    const ip = yield* readHost(`${path}.internal`, host.internal, "ipv4");
    if (ip) yield* checkFree(`${path}.internal`, ip, taken);
    if (ip && formatIp(ip) === vip) {
      yield {
        path: `${path}.internal`,
        cause: `${vip} is the load balancers' internal VIP`,
        mend: "write the host's own address, as `ip address` on the host shows it",
      };
    }
    const { datacenter } = host;
    if (datacenter === undefined || datacenters.length === 0 || datacenters.includes(datacenter)) continue;
    const meant = nearest(datacenter, datacenters);
    yield {
      path: `${path}.datacenter`,
      cause: `${quote(datacenter)} is no datacenter of this stack`,
      mend: meant === undefined ? `name one of ${listNames(datacenters)}` : `did you mean \`${meant}\`?`,
    };
  }
}

function* checkAddresses(path: string, { addresses }: DraftGroup): Generator<Problem> {
  if (addresses?.length === 0) {
    yield { path, cause: "is empty, so nobody would answer", mend: "list the IPv4 addresses of the servers" };
  }
  const seen = new Set<string>();
  for (const [index, text] of (addresses ?? []).entries()) {
    const ip = yield* readHost(`${path}[${index}]`, text, "ipv4");
    if (!ip) continue;
    const address = formatIp(ip);
    if (seen.has(address)) {
      yield { path: `${path}[${index}]`, cause: `${address} comes twice`, mend: "remove one of them" };
    }
    seen.add(address);
  }
}
