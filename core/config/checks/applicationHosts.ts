import { readHost } from "../addresses";
import { formatIp } from "../ip";
import type { Problem } from "../problems";
import { isGiven, names, sortedEntries, type Draft } from "../schema/draft";
import { listNames, nearest, pathText, quote } from "../schema/messages";
import { checkFree, checkHostname, checkReach, type Taken } from "./host";

type DraftGroup = NonNullable<NonNullable<Draft["appServers"]>[string]>;

/** OS releases supported on application hosts. The runtimes use the packages of Debian 12 and 13. */
const RELEASES = ["debian-12", "debian-13"];

const EXAMPLE =
  'list the servers, for example `addresses: [198.51.100.31, 198.51.100.32]`. To have ha-cluster deploy the application to them, use `hosts: { web1: { datacenter: dc1, internal: 198.51.100.31, user: ops, hostKey: "ssh-ed25519 AAAA…" } }` instead';

/**
 * Validates the application servers behind existing load balancers. A group lists either unmanaged servers
 * (`addresses`) or hosts that ha-cluster deploys the application to (`hosts`).
 */
export function* checkBehind({ appServers, datacenters, internal }: Draft, taken: Taken): Generator<Problem> {
  for (const [name, group] of sortedEntries(appServers)) {
    if (!group) continue;
    const path = pathText(["appServers", name, "addresses"]);
    if (isGiven(group, "hosts")) {
      if (isGiven(group, "addresses")) {
        yield {
          path,
          cause:
            "cannot be combined with `hosts`: `addresses` lists unmanaged servers, and `hosts` lists servers that ha-cluster deploys to",
          mend: "remove one of the two keys, or split the servers into two groups",
        };
      }
      yield* checkHosts(name, group, names(datacenters), internal?.vip, taken);
    } else if (!isGiven(group, "addresses")) {
      yield {
        path,
        cause: "is missing; with `machines.source: existing`, each group needs `addresses` or `hosts`",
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
    yield {
      path,
      cause: "is empty, so the group has no servers",
      mend: "add an entry for each host, keyed by its host name",
    };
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
        mend: "use the host's own address, as shown by `ip address` on the host",
      };
    }
    const { datacenter } = host;
    if (datacenter === undefined || datacenters.length === 0 || datacenters.includes(datacenter)) continue;
    const suggestion = nearest(datacenter, datacenters);
    yield {
      path: `${path}.datacenter`,
      cause: `${quote(datacenter)} is not listed in \`datacenters\``,
      mend: suggestion === undefined ? `use one of ${listNames(datacenters)}` : `did you mean \`${suggestion}\`?`,
    };
  }
}

function* checkAddresses(path: string, { addresses }: DraftGroup): Generator<Problem> {
  if (addresses?.length === 0) {
    yield { path, cause: "is empty, so the group has no servers", mend: "list the IPv4 addresses of the servers" };
  }
  const seen = new Set<string>();
  for (const [index, text] of (addresses ?? []).entries()) {
    const ip = yield* readHost(`${path}[${index}]`, text, "ipv4");
    if (!ip) continue;
    const address = formatIp(ip);
    if (seen.has(address)) {
      yield { path: `${path}[${index}]`, cause: `${address} is listed twice`, mend: "remove the duplicate" };
    }
    seen.add(address);
  }
}
