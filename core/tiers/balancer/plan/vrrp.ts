import { SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import type { Spec } from "../../../config/spec.ts";
import { type KeepalivedFeatures, DAEMON_FEATURES_BY_OS_RELEASE } from "./osReleases.ts";
import type { LoadBalancer } from "../../../plan/servers.ts";
import { TRACK_SCRIPT_TIMERS } from "./timers.ts";
import { ownsServers } from "../../../base/machineSources.ts";

/** keepalived's vrrp_sync_group: all its instances are master on the same load balancer, or on none. */
export interface SyncGroup {
  name: "VG_1";
  instances: VrrpInstance[];
  scripts: TrackScript[];
  /** Written by checker.pl, notify.sh and drain.sh. Empty if the cluster's keepalived is too old to track files. */
  files: TrackFile[];
  /** The features of this server's keepalived version. */
  release: KeepalivedFeatures;
}

export interface VrrpInstance {
  name: "EXTERN" | "EXTERN6" | "INTERN";
  interface: string;
  version: 2 | 3;
  routerId: number;
  priority: number;
  /** The interval between VRRP advertisements, in seconds. */
  advertInterval: number;
  sourceIp: string;
  /** How VRRP adverts are sent. Unicast and multicast instances do not receive each other's adverts. */
  transport: "unicast" | "multicast";
  /** The addresses of the unicast peers. */
  peers: string[];
  /**
   * The peers whose VRRP adverts are accepted only from the local link. A routed advert is dropped, whatever its source
   * address.
   */
  onLinkPeers: string[];
  /**
   * The first address in the VRRP adverts, followed by {@link additionalAddresses}. These addresses cannot be changed
   * after creation, because keepalived 2.0 to 2.2 elect a second master if the number of addresses differs between
   * nodes.
   */
  virtualAddress: VirtualAddress;
  /** Further VIPs in the VRRP adverts. Only for existing hosts whose keepalived.conf already advertised several. */
  additionalAddresses: VirtualAddress[];
  /** VIPs in keepalived's `virtual_ipaddress_excluded`. VRRP adverts omit them, so they can be added and removed. */
  excludedAddresses: VirtualAddress[];
  /** Whether VRRP adverts carry a password (VRRPv2 only). The password is stored outside keepalived.conf. */
  authentication: boolean;
  /** The operator's additional lines, from `vrrp.extraLines`. */
  extraLines?: string[];
}

export interface VirtualAddress {
  address: string;
  /**
   * The VIP's prefix length: 32 or 128, so that a VIP is never chosen as the source of the server's own connections.
   */
  prefixLength: number;
  interface: string;
}

export interface TrackScript {
  name: string;
  script: string;
  /** The amount added to the VRRP priority while the track script succeeds (positive) or fails (negative). */
  weight: number;
  /** Seconds from one start of the keepalived track script to the next. */
  interval: number;
  /** Seconds after which keepalived counts a running track script as failed. */
  timeout: number;
  fall: number;
  rise: number;
}

export interface TrackFile {
  name: string;
  path: string;
  /** The amount added to the VRRP priority while the file contains 1. With 0, that means the FAULT state instead. */
  weight: number;
}

/**
 * What each check adds to the VRRP priority. Moving the VIPs by priority causes no outage, unlike moving them through
 * the FAULT state.
 */
const WEIGHTS = {
  /** Keeps a returning load balancer from taking the VIPs back. */
  master: 50,
  /** Applies only to backups, and ranks them below all healthy load balancers. */
  draining: -42,
  /** Ranks even a master below a draining backup. */
  degraded: -125,
  /** The FAULT state. It is for a partition, in which no other load balancer would see a lower priority. */
  withdrawn: 0,
  /** Outweighs the priority of any other keepalived, including an unmanaged one. keepalived keeps the sum above 0. */
  maintenance: -200,
  haproxy: -80,
  network: -80,
};

/**
 * Returns the VRRP priority for datacenter number 1, 2 or 3: 128, 114 or 100. The differences are smaller than any
 * track script weight. They break ties, and keep two backups from taking over at once: each waits an extra skew time of
 * (256 - priority) / 256 advert intervals (RFC 5798 section 6.1), which is 16 ms apart at 0.3 s.
 */
export function basePriority(slot: number): number {
  return 128 - 14 * (slot - 1);
}

export function planVrrp(spec: Spec, node: LoadBalancer, balancers: LoadBalancer[]): SyncGroup {
  return {
    name: "VG_1",
    instances: [
      ...planExternalIpv4Instance(spec, node, balancers),
      ...planExternalIpv6Instance(spec, node, balancers),
      planInternalVrrpInstance(spec, node, balancers),
    ],
    ...planTracking(spec, balancers),
    release: DAEMON_FEATURES_BY_OS_RELEASE[node.release].keepalived,
  };
}

/** Checkers compare their results, so either all load balancers run one, or all use the older track scripts. */
function planTracking(spec: Spec, balancers: LoadBalancer[]): Pick<SyncGroup, "scripts" | "files"> {
  const maintenance = planTrackScript("maintenance", 1);
  if (!balancers.every(({ release }) => DAEMON_FEATURES_BY_OS_RELEASE[release].keepalived.supportsTrackFile))
    return {
      scripts: [
        planTrackScript("haproxy", 2),
        planTrackScript("network", 3),
        maintenance,
        planTrackScript("master", 1),
      ],
      files: [],
    };
  const track = (name: string, weight: number): TrackFile => ({ name, path: `/run/ha-cluster/${name}`, weight });
  return {
    // A script, so that a handover does not depend on the checker.
    scripts: [maintenance],
    files: [
      track("degraded", WEIGHTS.degraded),
      track("withdrawn", WEIGHTS.withdrawn),
      track("master", WEIGHTS.master),
      // Existing hosts have no VXLAN tunnel to forward open connections, so they never drain.
      ...(ownsServers(spec.machines) ? [track("draining-standby", WEIGHTS.draining)] : []),
    ],
  };
}

/**
 * Plans a keepalived track script. `count` is both `fall` and `rise`: the number of consecutive results that change the
 * script's state.
 */
function planTrackScript(name: keyof typeof WEIGHTS, count: number): TrackScript {
  return {
    name,
    script: `${SERVER_SCRIPTS_DIR}/check-${name}.sh`,
    weight: WEIGHTS[name],
    ...TRACK_SCRIPT_TIMERS,
    fall: count,
    rise: count,
  };
}

function planExternalIpv4Instance(spec: Spec, node: LoadBalancer, balancers: LoadBalancer[]): VrrpInstance[] {
  const device = spec.interfaces.external;
  const addresses = (advertised: boolean): VirtualAddress[] =>
    spec.vips
      .filter((vip) => vip.advertised === advertised)
      .flatMap(({ ipv4 }) => (ipv4 === undefined ? [] : [{ address: ipv4, prefixLength: 32, interface: device }]));
  const [first, ...further] = addresses(true);
  if (!first) return [];
  return [
    {
      ...commonIpv4VrrpSettings(spec, node, balancers, (each) => each.external.ipv4),
      name: "EXTERN",
      ...(spec.vrrp.extraLines?.ipv4 && { extraLines: spec.vrrp.extraLines.ipv4 }),
      interface: device,
      routerId: spec.vrrp.routerIds.ipv4,
      virtualAddress: first,
      additionalAddresses: further,
      excludedAddresses: addresses(false),
    },
  ];
}

/**
 * Plans the VRRP instance of the internal VIP. It uses VRRPv3 on cloud servers, because a v3 backup adopts the master's
 * interval (RFC 5798 section 6.4.2). During a rollout, a v2 backup drops adverts with a different interval, version or
 * password. It would become a second master, unless another instance of its sync group still receives the master's
 * adverts. Existing hosts keep the version of their hand-written configuration.
 */
function planInternalVrrpInstance(spec: Spec, node: LoadBalancer, balancers: LoadBalancer[]): VrrpInstance {
  const device = spec.interfaces.internal;
  return {
    ...commonIpv4VrrpSettings(spec, node, balancers, (each) => each.internal),
    ...(ownsServers(spec.machines) ? { version: 3 as const, authentication: false } : {}),
    name: "INTERN",
    ...(spec.vrrp.extraLines?.internal && { extraLines: spec.vrrp.extraLines.internal }),
    interface: device,
    routerId: spec.vrrp.routerIds.internal,
    virtualAddress: { address: spec.internal.vip, prefixLength: 32, interface: device },
    additionalAddresses: [],
    excludedAddresses: [],
  };
}

type CommonVrrpSettings = Pick<
  VrrpInstance,
  "priority" | "advertInterval" | "version" | "authentication" | "sourceIp" | "transport" | "peers" | "onLinkPeers"
>;

function commonIpv4VrrpSettings(
  { vrrp }: Spec,
  node: LoadBalancer,
  balancers: LoadBalancer[],
  address: (balancer: LoadBalancer) => string,
): CommonVrrpSettings {
  return {
    priority: node.basePriority,
    advertInterval: vrrp.advertInterval,
    version: vrrp.version,
    authentication: vrrp.authentication,
    sourceIp: address(node),
    transport: vrrp.transport,
    peers: otherLoadBalancers(node, balancers).map(address).sort(),
    // Every keepalived version sends IPv4 adverts with a TTL of 255.
    onLinkPeers: DAEMON_FEATURES_BY_OS_RELEASE[node.release].keepalived.supportsUnicastTtl
      ? otherLoadBalancers(node, balancers).map(address).sort()
      : [],
  };
}

/**
 * Plans the VRRP instance of the IPv6 VIPs, which always uses unicast. Without an explicit source, keepalived would use
 * a link-local address that the peers do not expect.
 */
function planExternalIpv6Instance(spec: Spec, node: LoadBalancer, balancers: LoadBalancer[]): VrrpInstance[] {
  const device = spec.interfaces.external;
  const vips = spec.vips.flatMap(({ ipv6 }) =>
    ipv6 === undefined ? [] : [{ address: ipv6, prefixLength: 128, interface: device }],
  );
  const sourceIp = node.external.ipv6;
  if (vips.length === 0 || sourceIp === undefined) return [];
  const routerId = spec.vrrp.routerIds.ipv6;
  // If one load balancer needs the link-local address, all use it, because their adverts must match.
  const linkLocalFirst = balancers.some(
    (each) => DAEMON_FEATURES_BY_OS_RELEASE[each.release].keepalived.advertisesLinkLocalAddress,
  );
  const linkLocal = { address: `fe80::5:${routerId.toString(16)}`, prefixLength: 128, interface: device };
  const [first, ...excluded] = linkLocalFirst ? [linkLocal, ...vips] : vips;
  return [
    {
      priority: node.basePriority,
      advertInterval: spec.vrrp.advertInterval,
      version: 3,
      authentication: false,
      sourceIp,
      transport: "unicast",
      peers: otherLoadBalancers(node, balancers)
        .map((peer) => peer.external.ipv6!)
        .sort(),
      onLinkPeers: otherLoadBalancers(node, balancers)
        .filter((peer) =>
          [node, peer].every(({ release }) => DAEMON_FEATURES_BY_OS_RELEASE[release].keepalived.supportsUnicastTtl),
        )
        .map((peer) => peer.external.ipv6!)
        .sort(),
      name: "EXTERN6",
      ...(spec.vrrp.extraLines?.ipv6 && { extraLines: spec.vrrp.extraLines.ipv6 }),
      interface: device,
      routerId,
      virtualAddress: first!,
      additionalAddresses: [],
      excludedAddresses: excluded,
    },
  ];
}

function otherLoadBalancers(node: LoadBalancer, balancers: LoadBalancer[]): LoadBalancer[] {
  return balancers.filter((peer) => peer.id !== node.id);
}
