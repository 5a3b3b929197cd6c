import type { Endpoint } from "./expected.ts";

/** The facts that the preflight script facts.sh reports for one host. */
export interface HostFacts {
  release?: string;
  /**
   * How far the host's clock is ahead of the local clock, in milliseconds. Accurate to within
   * {@link clockUncertaintyMs}.
   */
  clockAheadMs: number;
  clockUncertaintyMs: number;
  /** Tools that deployments need but that are not installed. */
  missingTools: string[];
  /** Free space in MiB, by folder. */
  freeMibByFolder: Record<string, number>;
  readOnlyFolders: string[];
  missingInterfaces: string[];
  /** Addresses with their prefix length, by interface. */
  addresses: Record<string, string[]>;
  mtu: Record<string, number>;
  listeners: (Endpoint & { process: string })[];
  /** `port` includes the protocol, as in `22/tcp`. */
  ipv6WildcardListeners: { port: string; process: string }[];
  includesInterfacesDirectory: boolean;
  nonlocalBind: boolean;
  ipv6Disabled: boolean;
  /** The network interfaces that accept IPv6 router advertisements. */
  acceptRaInterfaces: string[];
  raRouteInterfaces: string[];
  /** Daemons that unattended-upgrades may restart. */
  autoUpgradedDaemons: string[];
  /** Whether ha-cluster already manages this existing host. */
  isAlreadyManaged: boolean;
  /** Names that an application deployment would use but that already exist on the host. */
  conflictingNames: string[];
  /** The paths of all entries in /var/cache. */
  varCachePaths: string[];
  /** The longest value of each timeout in the host's haproxy.cfg, in seconds. */
  timeouts: Record<string, number>;
}

/**
 * Parses the output of facts.sh. `startedAt` and `finishedAt` are the local times around the script, in Unix
 * milliseconds.
 */
export function parseHostFacts(text: string, startedAt: number, finishedAt: number): HostFacts {
  const lines = text.split("\n").map((line) => line.trim().split(" "));
  const rowsOf = (key: string): string[][] => lines.filter(([first]) => first === key).map(([, ...rest]) => rest);
  const firstValue = (key: string): string | undefined => rowsOf(key)[0]?.[0];
  const toRecord = <T>(key: string, value: (text: string) => T): Record<string, T> =>
    Object.fromEntries(rowsOf(key).map(([name, text]) => [name!, value(text!)]));

  const addresses: Record<string, string[]> = {};
  for (const [name, address] of rowsOf("address")) (addresses[name!] ??= []).push(address!);
  const release = firstValue("release");
  return {
    ...(release === undefined ? {} : { release }),
    clockAheadMs: Number(firstValue("clock")) * 1000 - (startedAt + finishedAt) / 2,
    clockUncertaintyMs: (finishedAt - startedAt) / 2,
    missingTools: rowsOf("missing").map(([tool]) => tool!),
    freeMibByFolder: toRecord("free", Number),
    readOnlyFolders: rowsOf("read-only").map(([place]) => place!),
    missingInterfaces: rowsOf("no-interface").map(([name]) => name!),
    addresses,
    mtu: toRecord("mtu", Number),
    listeners: rowsOf("listener").map(([place, process]) => ({ ...parseEndpoint(place!), process: process! })),
    ipv6WildcardListeners: rowsOf("ipv6-wildcard").map(([port, process]) => ({ port: port!, process: process! })),
    includesInterfacesDirectory: firstValue("sources-interfaces") === "yes",
    nonlocalBind: firstValue("nonlocal-bind") === "1",
    ipv6Disabled: firstValue("ipv6-disabled") === "1",
    acceptRaInterfaces: rowsOf("obeys-routers").map(([name]) => name!),
    raRouteInterfaces: rowsOf("route-by-router").map(([name]) => name!),
    autoUpgradedDaemons: rowsOf("unattended").map(([daemon]) => daemon!),
    isAlreadyManaged: firstValue("adopted") === "yes",
    conflictingNames: rowsOf("taken").map(([place]) => place!),
    varCachePaths: rowsOf("cache").map((words) => words.join(" ")),
    timeouts: toRecord("timeout", Number),
  };
}

/**
 * Parses an endpoint as ss(8) prints it: `0.0.0.0:80`, `[::]:80`, `*:80`, or `203.0.113.1%eth0:80` if bound to an
 * interface.
 */
function parseEndpoint(text: string): Endpoint {
  const colon = text.lastIndexOf(":");
  const address = text.slice(0, colon).replace(/[[\]]/g, "").replace(/%.*/, "");
  return { address, port: Number(text.slice(colon + 1)) };
}

/** The VRRP traffic that vrrp-probe.pl captured on one host. */
export interface VrrpCapture {
  adverts: { interface: string; source: string; routerId: number }[];
  /** The identifiers of the VRRP test packets that reached the host's network interface. */
  receivedTags: Set<string>;
  /** The identifiers of the VRRP test packets that passed the host's firewall. */
  tagsPassedByFirewall: Set<string>;
}

export function parseVrrpCapture(text: string): VrrpCapture {
  const lines = text.split("\n").map((line) => line.split(" "));
  const tagsOf = (kind: string): Set<string> =>
    new Set(lines.filter(([first]) => first === kind).map(([, , , tag]) => tag!));
  return {
    adverts: lines
      .filter(([kind]) => kind === "advert")
      .map(([, name, source, routerId]) => ({ interface: name!, source: source!, routerId: Number(routerId) })),
    receivedTags: tagsOf("seen"),
    tagsPassedByFirewall: tagsOf("passed"),
  };
}
