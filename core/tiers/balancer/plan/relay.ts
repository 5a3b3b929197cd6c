import { parseIp } from "../../../config/ip.ts";
import type { Bind, HaproxyPlan } from "./haproxy.ts";
import type { LoadBalancer } from "../../../plan/servers.ts";

/**
 * UDP ports on the load balancers' internal addresses, for the VXLAN tunnel (RFC 7348) and for the packets with which a
 * load balancer announces that it is draining connections.
 */
export const RELAY_VXLAN_PORT = 4789;
export const DRAIN_ANNOUNCEMENT_PORT = 8405;

/**
 * A VXLAN tunnel between the load balancers that keeps connections alive when the VIPs move. The new master forwards
 * packets of TCP connections that it has no state for to the draining former master, which still serves the connections
 * that it accepted.
 */
export interface ConnectionRelay {
  self: RelayEndpoint;
  peers: RelayEndpoint[];
  externalInterface: string;
  internalInterface: string;
  /** The kernel lets no unprivileged container rewrite a packet, so a guest cannot mark its packets with a TTL. */
  isGuest?: true;
  /** The VIP addresses and ports that haproxy listens on, by address family. */
  services: Record<"ipv4" | "ipv6", Bind[]>;
}

/**
 * A load balancer's VXLAN endpoint. It is derived from the internal address only, so adding or removing a peer never
 * changes it.
 */
export interface RelayEndpoint {
  internal: string;
  mac: string;
  linkLocal: string;
  /** The conntrack mark of connections whose replies are sent back through this load balancer. */
  mark: string;
}

export function planConnectionRelay(
  node: LoadBalancer,
  balancers: LoadBalancer[],
  haproxy: HaproxyPlan,
): ConnectionRelay {
  const binds = haproxy.frontends.flatMap((frontend) => frontend.binds);
  const family = (address: string): "ipv4" | "ipv6" => (address.includes(":") ? "ipv6" : "ipv4");
  return {
    self: deriveRelayEndpoint(node.internal),
    peers: balancers
      .filter((peer) => peer.id !== node.id)
      .map((peer) => deriveRelayEndpoint(peer.internal))
      .sort((a, b) => (a.mac < b.mac ? -1 : 1)),
    externalInterface: node.externalInterface,
    internalInterface: node.internalInterface,
    ...(node.guest && { isGuest: true }),
    services: {
      ipv4: binds.filter(({ address }) => family(address) === "ipv4"),
      ipv6: binds.filter(({ address }) => family(address) === "ipv6"),
    },
  };
}

/** Derives the VXLAN endpoint of the load balancer with this internal address. */
export function deriveRelayEndpoint(internal: string): RelayEndpoint {
  const address = parseIp(internal);
  if (!address) throw new Error(`Invalid IP address: ${internal}`);
  const hex = address.value.toString(16).padStart(8, "0");
  return {
    internal,
    // 02 marks a locally administered MAC address.
    mac: `02:00:${hex.match(/../g)!.join(":")}`,
    linkLocal: `fe80::${hex.slice(0, 4)}:${hex.slice(4)}`.replace(/:0{1,3}/g, ":"),
    mark: `0x${hex}`,
  };
}
