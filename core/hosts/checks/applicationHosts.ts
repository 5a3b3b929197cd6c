import { isDnsName, readHostAddress } from "../../config/addresses.ts";
import { formatIp, parseIp } from "../../config/ip.ts";
import type { Problem } from "../../config/problems.ts";
import { hasKey, sortedKeys, sortedEntries, type PartialStackFile } from "../../config/schema/draft.ts";
import { formatNameList, findClosestMatch, formatKeyPath, quote } from "../../config/schema/messages.ts";
import { checkAddressUnique, checkHostname, checkHostSshAndOsRelease, type UsedHostIdentifiers } from "./host.ts";

type PartialAppServerGroup = NonNullable<NonNullable<PartialStackFile["appServers"]>[string]>;

/** OS releases supported on application hosts. The runtimes use the packages of Debian 12 and 13. */
const APP_HOST_OS_RELEASES = ["debian-12", "debian-13"];

const MISSING_SERVERS_HINT =
  'list the servers, for example `addresses: [198.51.100.31, 198.51.100.32]`. To have ha-cluster deploy the application to them, use `hosts: { web1: { datacenter: dc1, internal: 198.51.100.31, user: ops, hostKey: "ssh-ed25519 AAAA…" } }` instead';

/**
 * Validates the application servers behind existing load balancers. A group lists either unmanaged servers
 * (`addresses`) or hosts that ha-cluster deploys the application to (`hosts`).
 */
export function* checkApplicationHosts(
  { appServers, datacenters, internal }: PartialStackFile,
  taken: UsedHostIdentifiers,
): Generator<Problem> {
  for (const [name, group] of sortedEntries(appServers)) {
    if (!group) continue;
    const path = formatKeyPath(["appServers", name, "addresses"]);
    if (hasKey(group, "hosts")) {
      if (hasKey(group, "addresses")) {
        yield {
          path,
          cause:
            "cannot be combined with `hosts`: `addresses` lists unmanaged servers, and `hosts` lists servers that ha-cluster deploys to",
          hint: "remove one of the two keys, or split the servers into two groups",
        };
      }
      yield* checkManagedHosts(name, group, sortedKeys(datacenters), internal?.vip, taken);
    } else if (!hasKey(group, "addresses")) {
      yield {
        path,
        cause: "is missing; with `machines.source: existing`, each group needs `addresses` or `hosts`",
        hint: MISSING_SERVERS_HINT,
      };
    } else {
      yield* checkUnmanagedAddresses(path, group);
    }
  }
}

function* checkManagedHosts(
  group: string,
  { hosts }: PartialAppServerGroup,
  datacenters: readonly string[],
  vip: string | undefined,
  taken: UsedHostIdentifiers,
): Generator<Problem> {
  if (hosts && sortedKeys(hosts).length === 0) {
    const path = formatKeyPath(["appServers", group, "hosts"]);
    yield {
      path,
      cause: "is empty, so the group has no servers",
      hint: "add an entry for each host, keyed by its host name",
    };
  }
  for (const [hostname, host] of sortedEntries(hosts)) {
    const path = formatKeyPath(["appServers", group, "hosts", hostname]);
    yield* checkHostname(path, path, hostname, taken);
    if (!host) continue;
    yield* checkHostSshAndOsRelease(path, host, APP_HOST_OS_RELEASES);
    const ip = yield* readHostAddress(`${path}.internal`, host.internal, "ipv4");
    if (ip) yield* checkAddressUnique(`${path}.internal`, ip, taken);
    if (ip && formatIp(ip) === vip) {
      yield {
        path: `${path}.internal`,
        cause: `${vip} is the load balancers' internal VIP`,
        hint: "use the host's own address, as shown by `ip address` on the host",
      };
    }
    const { datacenter } = host;
    if (datacenter === undefined || datacenters.length === 0 || datacenters.includes(datacenter)) continue;
    const suggestion = findClosestMatch(datacenter, datacenters);
    yield {
      path: `${path}.datacenter`,
      cause: `${quote(datacenter)} is not listed in \`datacenters\``,
      hint: suggestion === undefined ? `use one of ${formatNameList(datacenters)}` : `did you mean \`${suggestion}\`?`,
    };
  }
}

function* checkUnmanagedAddresses(path: string, { addresses }: PartialAppServerGroup): Generator<Problem> {
  if (addresses?.length === 0) {
    yield { path, cause: "is empty, so the group has no servers", hint: "list the IPv4 addresses of the servers" };
  }
  const seen = new Set<string>();
  for (const [index, text] of (addresses ?? []).entries()) {
    if (text === undefined) continue;
    const isLoopback = text.startsWith("127.") && parseIp(text) !== undefined;
    if (!isLoopback && !isDnsName(text) && !(yield* readHostAddress(`${path}[${index}]`, text, "ipv4"))) continue;
    const address = text.toLowerCase();
    if (seen.has(address)) {
      yield { path: `${path}[${index}]`, cause: `${address} is listed twice`, hint: "remove the duplicate" };
    }
    seen.add(address);
  }
}
