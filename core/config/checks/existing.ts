import { readHost, reservedInNetwork } from "../addresses";
import { contains, formatIp, formatNetwork, type Family, type Ip, type Network } from "../ip";
import type { Problem } from "../problems";
import { isGiven, names, sortedEntries, type Draft } from "../schema/draft";
import { listNames, nearest, pathText, quote } from "../schema/messages";
import { checkBehind } from "./applicationHosts";
import type { ExternalNetworks } from "./external";
import { checkFree, checkHostname, checkReach, type Taken } from "./host";
import { checkPrivateKey } from "./login";
import { RELEASES } from "../hosts";

type DraftHost = NonNullable<NonNullable<NonNullable<Draft["machines"]>["loadBalancers"]>[string]>;

/** Validates the load balancers and application servers of a stack with `machines.source: existing`. */
export function* checkExisting(
  draft: Draft,
  external: ExternalNetworks,
  internal: Network | undefined,
): Generator<Problem> {
  const { machines } = draft;
  if (machines?.source !== "existing") return;
  yield* checkPrivateKey(machines, isGiven(machines, "privateKey"));
  if (!isGiven(machines, "loadBalancers")) {
    yield {
      path: "machines.loadBalancers",
      cause: "is missing; expected one existing load balancer per datacenter",
      mend: 'add the hosts, for example `dc1: { hostname: lb1, external: { ipv4: 203.0.113.11 }, internal: 198.51.100.11, user: ubuntu, hostKey: "ssh-ed25519 AAAA…" }`',
    };
  }
  yield* checkDatacenters(draft);
  const taken: Taken = { addresses: new Map(), hostnames: new Map() };
  for (const [name, host] of sortedEntries(machines.loadBalancers)) {
    if (!host) continue;
    const path = pathText(["machines", "loadBalancers", name]);
    yield* checkHostname(`${path}.hostname`, path, host.hostname, taken);
    yield* checkAddresses(path, host, external, internal, taken);
    yield* checkReach(path, host, RELEASES);
  }
  yield* checkBehind(draft, taken);
}

/** Checks that every datacenter has a load balancer, and that every load balancer is in a listed datacenter. */
function* checkDatacenters({ machines, datacenters }: Draft): Generator<Problem> {
  if (!datacenters || !machines?.loadBalancers) return;
  const known = names(datacenters);
  for (const name of names(machines.loadBalancers).filter((each) => !known.includes(each))) {
    const suggestion = nearest(name, known);
    yield {
      path: pathText(["machines", "loadBalancers", name]),
      cause: `${quote(name)} is not listed in \`datacenters\``,
      mend: suggestion === undefined ? `use one of ${listNames(known)}` : `did you mean \`${suggestion}\`?`,
    };
  }
  const missing = known.filter((name) => !Object.hasOwn(machines.loadBalancers!, name));
  if (missing.length > 0) {
    yield {
      path: "machines.loadBalancers",
      cause: `has no entry for ${listNames(missing)}`,
      mend: "add a load balancer for every datacenter",
    };
  }
}

function* checkAddresses(
  path: string,
  host: DraftHost,
  external: ExternalNetworks,
  internal: Network | undefined,
  taken: Taken,
): Generator<Problem> {
  for (const family of ["ipv4", "ipv6"] as const) {
    yield* checkOwnAddress(
      `${path}.external.${family}`,
      host.external?.[family],
      family,
      external.networks[family],
      taken,
    );
  }
  yield* checkOwnAddress(`${path}.internal`, host.internal, "ipv4", internal, taken);
  const hasIpv6Address = isGiven(host.external, "ipv6");
  if (hasIpv6Address && !external.hasIpv6) {
    yield {
      path: `${path}.external.ipv6`,
      cause: "is an IPv6 address, but the external network has no IPv6",
      mend: "add `external.ipv6` with `prefix` and `gateway`, or remove this address until you enable IPv6",
    };
  } else if (!hasIpv6Address && host.external && external.networks.ipv6) {
    yield {
      path: `${path}.external.ipv6`,
      cause: "is missing; it is required because the external network has IPv6",
      mend: `set it to the host's IPv6 address: the first address of a /64 in ${formatNetwork(external.networks.ipv6)} that no other host uses`,
    };
  }
}

function* checkOwnAddress(
  path: string,
  text: string | undefined,
  family: Family,
  network: Network | undefined,
  taken: Taken,
): Generator<Problem> {
  const ip = yield* readHost(path, text, family);
  if (!ip) return;
  yield* checkInside(path, ip, network);
  yield* checkFree(path, ip, taken);
}

function* checkInside(path: string, ip: Ip, network: Network | undefined): Generator<Problem> {
  if (!network) return;
  if (contains(network, ip)) {
    yield* reservedInNetwork(path, ip, network);
    return;
  }
  yield {
    path,
    cause: `${formatIp(ip)} is outside its network ${formatNetwork(network)}`,
    mend: `use the host's own address in ${formatNetwork(network)}, as shown by \`ip address\` on the host`,
  };
}
