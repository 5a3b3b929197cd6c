import { readHostAddress, checkReservedAddress } from "../../config/addresses.ts";
import { networkContainsIp, formatIp, formatNetwork, type IpFamily, type Ip, type Network } from "../../config/ip.ts";
import type { Problem } from "../../config/problems.ts";
import { hasKey, sortedKeys, sortedEntries, type PartialStackFile } from "../../config/schema/draft.ts";
import { formatNameList, findClosestMatch, formatKeyPath, quote } from "../../config/schema/messages.ts";
import { checkApplicationHosts } from "./applicationHosts.ts";
import type { ExternalNetworks } from "../../config/checks/external.ts";
import { checkAddressUnique, checkHostname, checkHostSshAndOsRelease, type UsedHostIdentifiers } from "./host.ts";
import { checkExistingHostsSshKey } from "./login.ts";
import { OS_RELEASES } from "../hosts.ts";

type PartialLoadBalancerHost = NonNullable<
  NonNullable<NonNullable<PartialStackFile["machines"]>["loadBalancers"]>[string]
>;

/** Validates the load balancers and application servers of a stack with `machines.source: existing`. */
export function* checkExistingHosts(
  draft: PartialStackFile,
  external: ExternalNetworks,
  internal: Network | undefined,
): Generator<Problem> {
  const { machines } = draft;
  if (machines?.source !== "existing") return;
  yield* checkExistingHostsSshKey(machines, hasKey(machines, "privateKey"));
  if (!hasKey(machines, "loadBalancers")) {
    yield {
      path: "machines.loadBalancers",
      cause: "is missing; expected one existing load balancer per datacenter",
      hint: 'add the hosts, for example `dc1: { hostname: lb1, external: { ipv4: 203.0.113.11 }, internal: 198.51.100.11, user: ubuntu, hostKey: "ssh-ed25519 AAAA…" }`',
    };
  }
  if (draft.haproxy?.accessLogDays) {
    yield {
      path: "haproxy.accessLogDays",
      cause: "cannot be applied to existing hosts, where HAProxy logs to the host's syslog",
      hint: "remove it and set the retention in the hosts' logrotate or journald configuration, or use `0` to log no requests",
    };
  }
  yield* checkLoadBalancerPerDatacenter(draft);
  const taken: UsedHostIdentifiers = { addresses: new Map(), hostnames: new Map() };
  for (const [name, host] of sortedEntries(machines.loadBalancers)) {
    if (!host) continue;
    const path = formatKeyPath(["machines", "loadBalancers", name]);
    yield* checkHostname(`${path}.hostname`, path, host.hostname, taken);
    yield* checkLoadBalancerAddresses(path, host, external, internal, taken);
    yield* checkHostSshAndOsRelease(path, host, OS_RELEASES);
  }
  yield* checkApplicationHosts(draft, taken);
}

/** Checks that every datacenter has a load balancer, and that every load balancer is in a listed datacenter. */
function* checkLoadBalancerPerDatacenter({ machines, datacenters }: PartialStackFile): Generator<Problem> {
  if (!datacenters || !machines?.loadBalancers) return;
  const known = sortedKeys(datacenters);
  for (const name of sortedKeys(machines.loadBalancers).filter((each) => !known.includes(each))) {
    const suggestion = findClosestMatch(name, known);
    yield {
      path: formatKeyPath(["machines", "loadBalancers", name]),
      cause: `${quote(name)} is not listed in \`datacenters\``,
      hint: suggestion === undefined ? `use one of ${formatNameList(known)}` : `did you mean \`${suggestion}\`?`,
    };
  }
  const missing = known.filter((name) => !Object.hasOwn(machines.loadBalancers!, name));
  if (missing.length > 0) {
    yield {
      path: "machines.loadBalancers",
      cause: `has no entry for ${formatNameList(missing)}`,
      hint: "add a load balancer for every datacenter",
    };
  }
}

function* checkLoadBalancerAddresses(
  path: string,
  host: PartialLoadBalancerHost,
  external: ExternalNetworks,
  internal: Network | undefined,
  taken: UsedHostIdentifiers,
): Generator<Problem> {
  for (const family of ["ipv4", "ipv6"] as const) {
    yield* checkHostAddress(
      `${path}.external.${family}`,
      host.external?.[family],
      family,
      external.networks[family],
      taken,
    );
  }
  yield* checkHostAddress(`${path}.internal`, host.internal, "ipv4", internal, taken);
  const hasIpv6Address = hasKey(host.external, "ipv6");
  if (hasIpv6Address && !external.hasIpv6) {
    yield {
      path: `${path}.external.ipv6`,
      cause: "is an IPv6 address, but the external network has no IPv6",
      hint: "add `external.ipv6` with `prefix` and `gateway`, or remove this address until you enable IPv6",
    };
  } else if (!hasIpv6Address && host.external && external.networks.ipv6) {
    yield {
      path: `${path}.external.ipv6`,
      cause: "is missing; it is required because the external network has IPv6",
      hint: `set it to the host's IPv6 address: the first address of a /64 in ${formatNetwork(external.networks.ipv6)} that no other host uses`,
    };
  }
}

function* checkHostAddress(
  path: string,
  text: string | undefined,
  family: IpFamily,
  network: Network | undefined,
  taken: UsedHostIdentifiers,
): Generator<Problem> {
  const ip = yield* readHostAddress(path, text, family);
  if (!ip) return;
  yield* checkAddressInNetwork(path, ip, network);
  yield* checkAddressUnique(path, ip, taken);
}

function* checkAddressInNetwork(path: string, ip: Ip, network: Network | undefined): Generator<Problem> {
  if (!network) return;
  if (networkContainsIp(network, ip)) {
    yield* checkReservedAddress(path, ip, network);
    return;
  }
  yield {
    path,
    cause: `${formatIp(ip)} is outside its network ${formatNetwork(network)}`,
    hint: `use the host's own address in ${formatNetwork(network)}, as shown by \`ip address\` on the host`,
  };
}
