import { parseNetwork } from "../../config/ip.ts";
import { internalGatewayOf } from "../../plan/addresses.ts";
import type { Plan, PlannedLoadBalancer, PlannedServer } from "../../plan/plan.ts";
import type { Server } from "../../plan/servers.ts";

/** One address of a server, with the fields that interfaces(5) and network.sh need. */
export interface InterfaceStanza {
  device: string;
  address: string;
  prefixLength: number;
  gateway?: string;
  /** Routes besides the default one, in the syntax of ip-route(8). */
  routes?: string[];
}

/** A load balancer's static addresses. They never include a VIP, because only keepalived manages those. */
export function loadBalancerInterfaceStanzas(plan: Plan, node: PlannedLoadBalancer): InterfaceStanza[] {
  const { ipv4, ipv6 } = plan.external;
  const device = node.externalInterface;
  const stanzas: InterfaceStanza[] = [
    { device, address: node.external.ipv4, prefixLength: parsePrefixLength(ipv4.cidr), gateway: ipv4.gateway },
  ];
  if (ipv6 && node.external.ipv6 !== undefined) {
    stanzas.push({
      device,
      address: node.external.ipv6,
      prefixLength: parsePrefixLength(ipv6.prefix),
      gateway: ipv6.gateway,
    });
  }
  return [
    ...stanzas,
    ...(node.previousAddresses ?? []).map((each) => ({ device, ...each })),
    { device: node.internalInterface, address: node.internal, prefixLength: parsePrefixLength(plan.internal.cidr) },
  ];
}

/** The interface settings of a server behind the load balancers: IPv4 only. */
export function internalServerInterfaceStanzas(plan: Plan, node: Server): InterfaceStanza[] {
  const vips = node.role === "app-server" ? plan.firewall.vipsBypassingGateway : undefined;
  return [
    {
      device: node.internalInterface,
      address: node.internal,
      prefixLength: parsePrefixLength(plan.internal.cidr),
      gateway: internalGatewayOf(plan),
      ...(vips && { routes: vips.map((vip) => `${vip} via ${plan.internal.vip} dev ${node.internalInterface}`) }),
    },
  ];
}

/** The addresses that a dedicated host is installed with. The first has the gateway, and ha-cluster adds IPv6 itself. */
export function listInstallationAddresses(plan: Plan, node: PlannedServer): InterfaceStanza[] {
  return node.role === "load-balancer"
    ? loadBalancerInterfaceStanzas(plan, node).filter(({ address }) => !address.includes(":"))
    : internalServerInterfaceStanzas(plan, node);
}

/** Renders /etc/network/interfaces; see interfaces(5). */
export function renderInterfaces(stanzas: readonly InterfaceStanza[], nameservers: readonly string[]): string {
  const devices = [...new Set(stanzas.map((each) => each.device))];
  const dns = nameservers.length > 0 ? `    dns-nameservers ${nameservers.join(" ")}\n` : "";
  return [
    `auto lo
iface lo inet loopback
`,
    ...devices.map((device, index) =>
      [
        `auto ${device}\n`,
        ...stanzas
          .filter((each) => each.device === device)
          .map((each, k) => renderInterfaceStanza(each, index === 0 && k === 0 ? dns : "")),
      ].join(""),
    ),
  ].join("\n");
}

/**
 * Renders /etc/resolv.conf, see resolv.conf(5). It takes effect immediately, whichever service manages the interfaces.
 */
export function renderNameServers(nameservers: readonly string[]): string {
  return nameservers.map((address) => `nameserver ${address}\n`).join("");
}

/** Renders interfaces(5) stanzas without `auto`, for interfaces that another file brings up. */
export function renderInterfaceStanzas(stanzas: readonly InterfaceStanza[]): string {
  return stanzas.map((each) => renderInterfaceStanza(each, "")).join("");
}

function renderInterfaceStanza(
  { device, address, prefixLength: length, gateway, routes = [] }: InterfaceStanza,
  dns: string,
): string {
  return `iface ${device} ${address.includes(":") ? "inet6" : "inet"} static
    address ${address}/${length}
${gateway === undefined ? "" : `    gateway ${gateway}\n`}${routes.map((route) => `    up ip route replace ${route}\n`).join("")}${dns}`;
}

/** Renders the addresses for network.sh, which applies them to a running server without taking an interface down. */
export function renderInterfaceAddressList(stanzas: readonly InterfaceStanza[]): string {
  return stanzas.map((each) => `${each.device} ${each.address}/${each.prefixLength} ${each.gateway ?? "-"}\n`).join("");
}

/**
 * The sysctl.d(5) settings of every server, which keep other hosts on the link from changing its routes or addresses.
 * They use patterns, because setting `all` has no effect for IPv6; interfaces added later inherit `default`. Userspace
 * daemons in a provider's image (systemd-networkd) ignore these settings, so the firewall drops router advertisements
 * too.
 */
export const BASE_SYSCTLS = `# Ignore router advertisements, which could override the gateway in /etc/network/interfaces.
net.ipv6.conf.*.accept_ra = 0
# Do not autoconfigure addresses from advertised prefixes.
net.ipv6.conf.*.autoconf = 0
# Ignore ICMP redirects, which could divert the replies to a client.
net.ipv4.conf.*.accept_redirects = 0
net.ipv6.conf.*.accept_redirects = 0
`;

/** Without this limit, a few hundred slow downloads use up the kernel's memory for TCP, which stalls all connections. */
export const UNSENT_DATA_SYSCTL = `# Buffer little unsent data for a slow reader. This does not limit the data in flight.
net.ipv4.tcp_notsent_lowat = 65536
`;

function parsePrefixLength(text: string): number {
  const network = parseNetwork(text);
  if (!network) throw new Error(`Invalid network address: ${text}`);
  return network.prefixLength;
}
