import { runSyncOrThrow } from "./shell.ts";
import type { Network, Site } from "./site.ts";

/** A cloud's internal network is tunneled, which reduces its MTU. */
const INTERNAL_MTU = "1450";

/** These rules apply to bridged packets through br_netfilter, which is enabled in every new namespace. */
const PORT_SECURITY_RULES = `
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
export function enablePortSecurity(site: Site, name: string, networks: Network[]): void {
  networks.forEach((network, index) => {
    const port = `${name}-${index}`;
    const hypervisor = namespaceOf(site, port);
    runSyncOrThrow("ip", "netns", "add", hypervisor);
    runSyncOrThrow("ip", "-n", hypervisor, "link", "add", "port", "type", "bridge");
    runSyncOrThrow("ip", "-n", hypervisor, "link", "set", "port", "up");
    runSyncOrThrow("ip", "-n", site.switch, "link", "set", port, "netns", hypervisor);
    runSyncOrThrow(
      ...["ip", "link", "add", "name", "network", "netns", hypervisor],
      ...["type", "veth", "peer", "name", port, "netns", site.switch],
    );
    for (const end of [port, "network"])
      runSyncOrThrow("ip", "-n", hypervisor, "link", "set", end, "master", "port", "up");
    runSyncOrThrow("ip", "-n", site.switch, "link", "set", port, "master", network, "up");
    runSyncOrThrow("ip", "netns", "exec", hypervisor, "nft", PORT_SECURITY_RULES);
    if (network === "internal") {
      runSyncOrThrow("ip", "-n", `${site.name}-${name}`, "link", "set", `eth${index}`, "mtu", INTERNAL_MTU);
    }
  });
}

/** Counts the packets dropped at a port. For example, the port "lb1-0" is eth0 of lb1. */
export function countDroppedPackets(site: Site, port: string): number {
  const ruleset = runSyncOrThrow(
    "ip",
    "netns",
    "exec",
    namespaceOf(site, port),
    "nft",
    "list",
    "table",
    "inet",
    "security",
  );
  return Number(/counter packets (\d+)/.exec(ruleset)![1]);
}

const namespaceOf = (site: Site, port: string): string => `${site.name}-port-${port}`;
