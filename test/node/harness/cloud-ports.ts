import { must } from "./shell";
import type { Network, Site } from "./site";

/** A cloud's internal network is tunneled, which reduces its MTU. */
const INTERNAL_MTU = "1450";

/** These rules apply to bridged packets through br_netfilter, which is enabled in every new namespace. */
const RULES = `
table inet security {
    chain forward {
        type filter hook forward priority filter; policy accept;
        ct state invalid counter drop
    }
}`;

/**
 * Simulates OpenStack port security (Neutron with OVN, Open vSwitch or iptables). The hypervisor tracks connections per
 * port, and drops packets that are invalid for that port's conntrack state. Each simulated port is a bridge in its own
 * namespace, between the machine and the network.
 */
export function securePorts(site: Site, name: string, legs: Network[]): void {
  legs.forEach((network, index) => {
    const port = `${name}-${index}`;
    const hypervisor = namespaceOf(site, port);
    must("ip", "netns", "add", hypervisor);
    must("ip", "-n", hypervisor, "link", "add", "port", "type", "bridge");
    must("ip", "-n", hypervisor, "link", "set", "port", "up");
    must("ip", "-n", site.switch, "link", "set", port, "netns", hypervisor);
    must(
      ...["ip", "link", "add", "name", "network", "netns", hypervisor],
      ...["type", "veth", "peer", "name", port, "netns", site.switch],
    );
    for (const end of [port, "network"]) must("ip", "-n", hypervisor, "link", "set", end, "master", "port", "up");
    must("ip", "-n", site.switch, "link", "set", port, "master", network, "up");
    must("ip", "netns", "exec", hypervisor, "nft", RULES);
    if (network === "internal") {
      must("ip", "-n", `${site.name}-${name}`, "link", "set", `eth${index}`, "mtu", INTERNAL_MTU);
    }
  });
}

/** Counts the packets dropped at a port. For example, the port "lb1-0" is eth0 of lb1. */
export function droppedAt(site: Site, port: string): number {
  const shown = must("ip", "netns", "exec", namespaceOf(site, port), "nft", "list", "table", "inet", "security");
  return Number(/counter packets (\d+)/.exec(shown)![1]);
}

const namespaceOf = (site: Site, port: string): string => `${site.name}-port-${port}`;
