import type { HostRequirements, ExpectedLoadBalancer } from "../../program/hosts/expected.ts";

/** A raw VRRP packet that is sent to test whether it arrives. */
export interface VrrpTestPacket {
  /** A unique tag that identifies the packet in the capture. */
  tag: string;
  from: ExpectedLoadBalancer;
  to: ExpectedLoadBalancer;
  source: string;
  target: string;
  /** The network and IP family that the test packet travels over, as shown in messages. */
  path: "external IPv4" | "external IPv6" | "internal";
  /** Whether the packet's source address is a VIP, to test that the hypervisor's anti-spoofing filter allows it. */
  vip: boolean;
}

/**
 * Plans one VRRP test packet for every ordered pair of hosts, network path and source: the host's own address and each
 * VIP.
 */
export function planTestPackets({ hosts, vips, usesOwnConfig }: HostRequirements): VrrpTestPacket[] {
  // The operator's own VRRP instances already work, and ha-cluster adds none.
  if (usesOwnConfig) return [];
  const sent: Omit<VrrpTestPacket, "tag">[] = [];
  for (const from of hosts) {
    for (const to of hosts.filter((host) => host !== from)) {
      const addPath = (
        name: VrrpTestPacket["path"],
        hostAddress: string | undefined,
        target: string | undefined,
        vipAddresses: string[],
      ): void => {
        if (hostAddress === undefined || target === undefined) return;
        sent.push({ from, to, source: hostAddress, target, path: name, vip: false });
        for (const source of vipAddresses) sent.push({ from, to, source, target, path: name, vip: true });
      };
      addPath("external IPv4", from.external.ipv4, to.external.ipv4, vips.ipv4);
      addPath("external IPv6", from.external.ipv6, to.external.ipv6, vips.ipv6);
      addPath("internal", from.internal, to.internal, [vips.internal]);
    }
  }
  return sent.map((packet, index) => ({ tag: `p${index}`, ...packet }));
}
