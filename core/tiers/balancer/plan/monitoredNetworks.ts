import type { Spec } from "../../../config/spec.ts";
import type { LoadBalancer } from "../../../plan/servers.ts";

/** A network that a load balancer is attached to, with the addresses that should answer its pings. */
export interface MonitoredNetwork {
  name: "external-ipv4" | "external-ipv6" | "internal";
  /** The load balancer's own IP address on this network, from which it sends the pings. */
  source: string;
  /** The gateway address to ping. Absent on the internal network, whose gateway is the internal VIP. */
  gateway?: string;
  /** The IP addresses of the other load balancers on this network. */
  peers: string[];
}

export function planMonitoredNetworks(spec: Spec, node: LoadBalancer, balancers: LoadBalancer[]): MonitoredNetwork[] {
  const others = balancers.filter((peer) => peer.id !== node.id);
  const { ipv4, ipv6 } = spec.external;
  const source6 = node.external.ipv6;
  return [
    {
      name: "external-ipv4",
      source: node.external.ipv4,
      gateway: ipv4.gateway,
      peers: others.map((peer) => peer.external.ipv4).sort(),
    },
    ...(ipv6 && source6 !== undefined
      ? [
          {
            name: "external-ipv6" as const,
            source: source6,
            gateway: ipv6.gateway,
            peers: others.flatMap((peer) => peer.external.ipv6 ?? []).sort(),
          },
        ]
      : []),
    { name: "internal", source: node.internal, peers: others.map((peer) => peer.internal).sort() },
  ];
}
