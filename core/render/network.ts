import { parseNetwork } from "../config/ip";
import type { Plan, PlannedLoadBalancer } from "../plan/plan";
import type { Server } from "../plan/servers";
import { DATABASE_KEEPALIVE } from "../plan/timers";

/** One address of a machine as interfaces(5) and core/scripts/system/network.sh want it. */
export interface Stanza {
  device: string;
  address: string;
  prefixLength: number;
  gateway?: string;
}

/** A VIP is never among them: it is keepalived's alone. */
export function loadBalancerStanzas(plan: Plan, node: PlannedLoadBalancer): Stanza[] {
  const { ipv4, ipv6 } = plan.external;
  const device = node.externalInterface;
  const stanzas: Stanza[] = [
    { device, address: node.external.ipv4, prefixLength: prefixLength(ipv4.cidr), gateway: ipv4.gateway },
  ];
  if (ipv6 && node.external.ipv6 !== undefined) {
    stanzas.push({
      device,
      address: node.external.ipv6,
      prefixLength: prefixLength(ipv6.prefix),
      gateway: ipv6.gateway,
    });
  }
  return [
    ...stanzas,
    ...(node.formerly ?? []).map((each) => ({ device, ...each })),
    { device: node.internalInterface, address: node.internal, prefixLength: prefixLength(plan.internal.cidr) },
  ];
}

/** Servers behind the load balancers: IPv4 only, and the internal VIP is their gateway. */
export function internalStanzas(plan: Plan, node: Server): Stanza[] {
  return [
    {
      device: node.internalInterface,
      address: node.internal,
      prefixLength: prefixLength(plan.internal.cidr),
      gateway: plan.internal.vip,
    },
  ];
}

/** /etc/network/interfaces, interfaces(5). */
export function renderInterfaces(stanzas: readonly Stanza[], nameservers: readonly string[]): string {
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
          .map((each, k) => stanza(each, index === 0 && k === 0 ? dns : "")),
      ].join(""),
    ),
  ].join("\n");
}

/** /etc/resolv.conf, resolv.conf(5): in force at once, whatever else minds interfaces. */
export function renderNameServers(nameservers: readonly string[]): string {
  return nameservers.map((address) => `nameserver ${address}\n`).join("");
}

/** Without `auto`: for interfaces that another file brings up. */
export function renderStanzas(stanzas: readonly Stanza[]): string {
  return stanzas.map((each) => stanza(each, "")).join("");
}

function stanza({ device, address, prefixLength: length, gateway }: Stanza, dns: string): string {
  return `iface ${device} ${address.includes(":") ? "inet6" : "inet"} static
    address ${address}/${length}
${gateway === undefined ? "" : `    gateway ${gateway}\n`}${dns}`;
}

/** The same for core/scripts/system/network.sh, which brings a running machine there without taking an interface down. */
export function renderAddresses(stanzas: readonly Stanza[]): string {
  return stanzas.map((each) => `${each.device} ${each.address}/${each.prefixLength} ${each.gateway ?? "-"}\n`).join("");
}

/** Every VIP that keepalived may put on this machine, for core/scripts/keepalived/drop-vips.sh. */
export function renderVips(node: PlannedLoadBalancer): string {
  return node.syncGroup.instances
    .flatMap((instance) => [instance.virtualAddress, ...instance.furtherAddresses, ...instance.excludedAddresses])
    .map((vip) => `${vip.interface} ${vip.address}/${vip.prefixLength}\n`)
    .join("");
}

/** Who should answer a ping, for core/scripts/keepalived/check-network.sh. */
export function renderNetworks({ networks, externalInterface }: PlannedLoadBalancer): string {
  // Every link has addresses of fe80::/10, so ping has to be told which one is meant.
  const onLink = (gateway: string): string =>
    gateway.startsWith("fe80:") ? `${gateway}%${externalInterface}` : gateway;
  return networks
    .map(({ name, source, gateway = "-", peers }) => `${[name, source, onLink(gateway), ...peers].join(" ")}\n`)
    .join("");
}

/**
 * sysctl.d(5), for machines of every role: what neighbours on the link say changes no route and no address. By patterns, as
 * `all` alone has no say in IPv6; later interfaces follow `default`. Routers' own word to the daemons of a provider's image
 * (systemd-networkd) is dropped by the firewall.
 */
export const NEIGHBOURS_UNHEARD = `# A router that advertises itself would get all replies, before the gateway of /etc/network/interfaces.
net.ipv6.conf.*.accept_ra = 0
# A prefix that is advertised would become one more address, of which nobody here knows.
net.ipv6.conf.*.autoconf = 0
# Whoever sends a redirect would get the replies to the client that it names.
net.ipv4.conf.*.accept_redirects = 0
net.ipv6.conf.*.accept_redirects = 0
`;

/** The same of a load balancer. No `ip_nonlocal_bind`: haproxy binds `transparent`. */
export const FORWARDING = `# A load balancer is the internal network's gateway. First, as the kernel then sets others anew.
net.ipv4.ip_forward = 1
${NEIGHBOURS_UNHEARD}`;

/**
 * The same of an application server. A client that waits for an answer sends nothing, and so would learn only after two hours that its load
 * balancer has died (tcp(7)). For sockets with SO_KEEPALIVE, which the common drivers of databases set. No sooner than a request is given up anyway:
 * after a handover a probe also ends a call to the outside, whose answer would still have come by the former gateway.
 */
export const PROBING = `${NEIGHBOURS_UNHEARD}# The load balancer that has taken over answers a probe with a reset.
net.ipv4.tcp_keepalive_time = 60
`;

/**
 * The kernel settings of a database server. A load balancer that loses power closes no connection, so the transactions of its clients keep
 * their locks until the kernel gives up: by default after two hours on an idle connection, and after 15 minutes with unacknowledged data.
 * MariaDB and PostgreSQL set SO_KEEPALIVE on client connections and use these values.
 */
export const DATABASE_SYSCTLS = `${NEIGHBOURS_UNHEARD}# Close an idle connection to a dead load balancer, which releases the locks of its session.
net.ipv4.tcp_keepalive_time = ${DATABASE_KEEPALIVE.idle}
net.ipv4.tcp_keepalive_intvl = ${DATABASE_KEEPALIVE.interval}
net.ipv4.tcp_keepalive_probes = ${DATABASE_KEEPALIVE.probes}
# No keepalive probe is sent while data is unacknowledged. Stop retransmitting after about 25 s.
net.ipv4.tcp_retries2 = 6
`;

function prefixLength(text: string): number {
  const network = parseNetwork(text);
  if (!network) throw new Error(`not a network: ${text}`);
  return network.prefixLength;
}
