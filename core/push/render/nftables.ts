import type { FloatingIps } from "../../config/spec.ts";
import { ACCESS_LOG_PORT } from "../../tiers/balancer/plan/accessLog.ts";
import { type FirewallRule, type RestrictedPorts, SSH_PORT } from "../../plan/firewall.ts";
import { DRAIN_ANNOUNCEMENT_PORT, RELAY_VXLAN_PORT } from "../../tiers/balancer/plan/relay.ts";

/** The input rules of one interface, or of all interfaces if `device` is absent. */
export interface InputRules {
  device?: string;
  flows: readonly FirewallRule[];
}

/** The settings with which a load balancer acts as the gateway of the internal network. */
export interface GatewaySettings {
  internal: string;
  external: string;
  masquerade: string;
  /** Whether the internal network has a router, so that the load balancer must not offer a way around it. */
  hasRouter?: boolean;
}

/** Redirects incoming connections from one local port to another. */
export interface PortRedirect {
  from: number;
  to: number;
}

export interface NftablesOptions {
  gateway?: GatewaySettings;
  redirects?: readonly PortRedirect[];
  reserved?: RestrictedPorts;
  /** Whether connections to a VIP's floating IP go straight to the VIP; see {@link renderFloatingIpRules}. */
  translatesFloatingIps?: boolean;
}

/** The rules for the VIPs' floating IPs. No bundle contains them, because Neutron allocates the addresses too late. */
export const FLOATING_IP_RULES_FILE = "/etc/ha-cluster-floating-ips.nft";

/** nft accepts a missing file only if its name has a wildcard. */
const FLOATING_IP_CHAIN = `    chain floating_ips {
        type nat hook output priority -100;
        include "${FLOATING_IP_RULES_FILE}*"
    }
`;

/**
 * Renders {@link FLOATING_IP_RULES_FILE}, which makes the cluster's URLs work on clouds without hairpin NAT. The client
 * translates the address, because a load balancer's NAT state would not survive a handover.
 */
export function renderFloatingIpRules(floatingIpsByVip: FloatingIps): string {
  return Object.entries(floatingIpsByVip)
    .map(([vip, floatingIp]) => `ip daddr ${floatingIp} dnat ip to ${vip}\n`)
    .join("");
}

/**
 * Renders /etc/nftables.conf, see nft(8). It replaces only ha-cluster's own table, in one transaction. Other tables are
 * kept, and no packet sees a partial rule set.
 */
export function renderNftables(
  inputs: readonly InputRules[],
  { gateway, redirects, reserved, translatesFloatingIps }: NftablesOptions = {},
): string {
  return `#!/usr/sbin/nft -f
table inet ha_cluster
delete table inet ha_cluster
table inet ha_cluster {
${CONNTRACK_TIMEOUTS}${gateway ? renderNotrackChains(gateway) : ""}    chain input {
        type filter hook input priority filter; policy drop;
        # Routes and addresses are static. These rules come first, because conntrack treats some of these packets as related.
        icmpv6 type { nd-router-advert, nd-redirect } drop
        icmp type redirect drop
${gateway ? DROP_ROUTED_VRRP_RULES : ""}        ct state established,related accept
${gateway ? ACCEPT_OPEN_SSH_SESSIONS : ""}        iifname "lo" accept
${SET_CONNTRACK_TIMEOUTS}        icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept
${inputs.flatMap(({ device, flows }) => flows.map((flow) => `        ${renderInputRule(flow, device)}\n`)).join("")}${gateway ? DROP_UNKNOWN_VRRP_SENDER_RULE : ""}    }
${renderOutputChain(reserved)}${translatesFloatingIps ? FLOATING_IP_CHAIN : ""}${redirects ? renderRedirectChains(redirects) : ""}${gateway ? renderGatewayChains(gateway) : ""}}
`;
}

/**
 * Shorter conntrack timeouts, because a full conntrack table blocks all new connections. By default, a closed
 * connection stays for 120 s, and each request creates two on a load balancer. A connection that never gets past the
 * SYN, for example from a forged source, stays for 60 s. Forwarded traffic keeps the defaults, because NAT relies on
 * the entries to keep ports apart.
 */
const CONNTRACK_TIMEOUTS = `    ct timeout tcp4 { protocol tcp; l3proto ip; policy = { syn_recv : 10, time_wait : 10 }; }
    ct timeout tcp6 { protocol tcp; l3proto ip6; policy = { syn_recv : 10, time_wait : 10 }; }
`;

const SET_CONNTRACK_TIMEOUTS = `        ct state new meta nfproto ipv4 meta l4proto tcp ct timeout set "tcp4"
        ct state new meta nfproto ipv6 meta l4proto tcp ct timeout set "tcp6"
`;

/**
 * Exempts from conntrack the traffic that must work even when the table is full: VRRP adverts, SSH to and through this
 * server, draining and the access log. Forwarded traffic is never exempt, because masquerading needs conntrack.
 */
function renderNotrackChains({ external, masquerade: internal }: GatewaySettings): string {
  const drain = `ip daddr ${internal} udp dport { ${RELAY_VXLAN_PORT}, ${DRAIN_ANNOUNCEMENT_PORT} } notrack`;
  return `    chain untracked_in {
        type filter hook prerouting priority raw; policy accept;
        meta l4proto vrrp notrack
        iifname "${external}" tcp dport ${SSH_PORT} notrack
        ip daddr ${internal} tcp sport ${SSH_PORT} notrack
        ${drain}
    }
    chain untracked_out {
        type filter hook output priority raw; policy accept;
        meta l4proto vrrp notrack
        oifname "${external}" tcp sport ${SSH_PORT} notrack
        ip daddr ${internal} tcp dport ${SSH_PORT} notrack
        ip daddr 127.0.0.1 udp dport ${ACCESS_LOG_PORT} notrack
        ${drain}
    }
`;
}

const ACCEPT_OPEN_SSH_SESSIONS = `        # Keep open SSH sessions, even when a push changes the allowed sources. The rules for new sessions are below.
        ct state untracked tcp flags & (syn | ack) != syn accept
`;

/** Drops VRRP adverts that were routed. `ha-cluster verify` reads the counters. */
const DROP_ROUTED_VRRP_RULES = `        # Drop VRRP advertisements from outside the link: a routed packet has a TTL below 255.
        meta l4proto vrrp ip ttl != 255 counter drop
        meta l4proto vrrp ip6 hoplimit != 255 counter drop
`;

/**
 * Counts and drops unicast VRRP adverts from unknown senders. Multicast adverts are not counted, because other clusters
 * on the provider's network use them.
 */
const DROP_UNKNOWN_VRRP_SENDER_RULE = `        meta l4proto vrrp meta pkttype host counter drop
`;

/**
 * Restricts the cloud's metadata service to root, which cloud-init runs as. The service gives any local process the
 * user data, including the initial SSH host key. Only TCP is blocked, because some clouds serve DNS and NTP at these
 * addresses.
 */
function renderOutputChain(reserved: RestrictedPorts | undefined): string {
  return `    chain output {
        type filter hook output priority filter; policy accept;
${SET_CONNTRACK_TIMEOUTS}        ip daddr 169.254.169.254 meta l4proto tcp meta skuid != 0 reject with tcp reset
        ip6 daddr fe80::a9fe:a9fe meta l4proto tcp meta skuid != 0 reject with tcp reset
${reserved ? renderRestrictedPortsRule(reserved) : ""}    }
`;
}

function renderRestrictedPortsRule({ addresses, ports, users }: RestrictedPorts): string {
  const userList = users.map((user) => `"${user}"`).join(", ");
  return `        ip daddr { ${addresses.join(", ")} } tcp dport { ${ports.join(", ")} } meta skuid != { ${userList} } reject with tcp reset\n`;
}

/**
 * Renders the NAT chains that redirect an application's old ports to its new port. The input chain sees a redirected
 * connection with its new port. After a redirect is removed, conntrack keeps its entries for a while, and drops a
 * direct connection to the new port that has the same source port as one of them. The empty input NAT chain lets the
 * kernel assign a different source port instead.
 */
function renderRedirectChains(redirects: readonly PortRedirect[]): string {
  const chain = `    chain prerouting {
        type nat hook prerouting priority dstnat;
${redirects.map(({ from, to }) => `        tcp dport ${from} redirect to :${to}\n`).join("")}    }
`;
  return `    chain source {
        type nat hook input priority 100;
    }
${redirects.length > 0 ? chain : ""}`;
}

function renderGatewayChains({ internal, external, masquerade, hasRouter }: GatewaySettings): string {
  if (hasRouter)
    return `    chain forward {
        type filter hook forward priority filter; policy drop;
        ct state established,related accept
    }
`;
  return `    chain forward {
        type filter hook forward priority filter; policy drop;
        # Never forward link-local traffic (RFC 3927): the cloud's metadata service would mistake the sender for this server.
        ip daddr 169.254.0.0/16 reject
        ct state established,related accept
        iifname "${internal}" oifname "${external}" ip saddr ${masquerade} accept
    }
    chain postrouting {
        type nat hook postrouting priority srcnat;
        oifname "${external}" ip saddr ${masquerade} masquerade
    }
`;
}

function renderInputRule(flow: FirewallRule, device?: string): string {
  return [
    ...(device === undefined ? [] : [`iifname "${device}"`]),
    renderSourceMatch(flow),
    ...(flow.to ? [renderAddressMatch(flow, "daddr", flow.to)] : []),
    ...renderProtocolMatch(flow),
    `accept comment "${flow.why}"`,
  ].join(" ");
}

function renderSourceMatch(flow: FirewallRule): string {
  return flow.from.length === 0 ? `meta nfproto ${flow.family}` : renderAddressMatch(flow, "saddr", flow.from);
}

function renderAddressMatch({ family }: FirewallRule, field: "saddr" | "daddr", addresses: string[]): string {
  const set = addresses.length === 1 ? addresses[0] : `{ ${addresses.join(", ")} }`;
  return `${family === "ipv4" ? "ip" : "ip6"} ${field} ${set}`;
}

function renderProtocolMatch(flow: FirewallRule): string[] {
  switch (flow.protocol) {
    case "tcp":
    case "udp":
      return [`${flow.protocol} dport ${flow.port}`];
    case "icmp":
      return [`meta l4proto ${flow.family === "ipv4" ? "icmp" : "ipv6-icmp"}`];
    case "vrrp":
      return ["meta l4proto vrrp"];
    case "any":
      return [];
    default:
      return flow.protocol satisfies never;
  }
}
