import type { Bind } from "../plan/haproxy.ts";
import { DRAIN_ANNOUNCEMENT_PORT, RELAY_VXLAN_PORT, type ConnectionRelay } from "../plan/relay.ts";
import { SERVER_SCRIPTS_DIR, type ConfigFile, file } from "../../../base/file.ts";
import { renderSystemdSandbox } from "../../../base/confinement.ts";

/** The VXLAN device that relay.sh creates. */
const RELAY_VXLAN_DEVICE = "ha-relay";

/**
 * The nftables packet marks for forwarding connections between load balancers. `deliver`: deliver locally, even while
 * the VIP is elsewhere. `relay`: forward to the peers. `answer`: a peer's reply, to be forwarded to its client.
 */
const PACKET_MARKS = { deliver: "0x68610001", relay: "0x68610002", answer: "0x68610003" };

/** How long a load balancer counts as draining after its last announcement. It sends five announcements per second. */
const DRAIN_ANNOUNCEMENT_TTL_SECONDS = 3;

const SET_TTL_RULES = `        oifname "${RELAY_VXLAN_DEVICE}" ip ttl set 255
        oifname "${RELAY_VXLAN_DEVICE}" ip6 hoplimit set 255
`;

/** Renders the files for the VXLAN tunnel that forwards open connections to a draining load balancer. */
export function renderConnectionRelayFiles(relay: ConnectionRelay): ConfigFile[] {
  return [
    file("/etc/ha-cluster/relay", renderRelaySettings(relay)),
    file("/etc/ha-cluster/relay-peers", renderRelayPeers(relay)),
    file("/etc/ha-cluster/relay.nft", renderRelayRules(relay)),
    file("/etc/systemd/system/ha-cluster-relay.service", RELAY_SYSTEMD_UNIT),
    file("/etc/systemd/system/ha-cluster-drain.service", DRAIN_SYSTEMD_UNIT),
    file("/etc/systemd/system/haproxy.service.d/ha-cluster.conf", HAPROXY_DROP_IN),
  ];
}

/** Renders /etc/ha-cluster/relay: the VXLAN tunnel settings that relay.sh and drain.sh read. */
function renderRelaySettings(relay: ConnectionRelay): string {
  return `INTERNAL=${relay.self.internal}
MAC=${relay.self.mac}
PORT=${RELAY_VXLAN_PORT}
MTU_OF=${relay.externalInterface}
FAMILIES="${relay.services.ipv6.length > 0 ? "4 6" : "4"}"
DELIVER_MARK=${PACKET_MARKS.deliver}
DRAIN_PORT=${DRAIN_ANNOUNCEMENT_PORT}
`;
}

/** Renders /etc/ha-cluster/relay-peers: the internal IP, MAC and link-local address of each other load balancer. */
function renderRelayPeers(relay: ConnectionRelay): string {
  return relay.peers.map((peer) => `${peer.internal} ${peer.mac} ${peer.linkLocal}\n`).join("");
}

/**
 * Renders /etc/ha-cluster/relay.nft, which relay.sh loads once the VXLAN device exists. The rule set has three tables,
 * because the inet family does not support `dup`. A route cannot replace `dup`: the VIP is a local address, and the
 * local routing table takes precedence.
 */
function renderRelayRules(relay: ConnectionRelay): string {
  const { ipv4, ipv6 } = relay.services;
  const markByPeer = `ct mark set ether saddr map { ${relay.peers.map(({ mac, mark }) => `${mac} : ${mark}`).join(", ")} }`;
  return `#!/usr/sbin/nft -f
table inet ha_cluster_relay
delete table inet ha_cluster_relay
table inet ha_cluster_relay {
    # Not empty while any load balancer drains, including this one: while the VIPs move, neighbors may still send this
    # server packets of a connection that the new master has accepted.
    set draining {
        type mark
        flags dynamic,timeout
        timeout ${DRAIN_ANNOUNCEMENT_TTL_SECONDS}s
    }
    chain prerouting {
        type filter hook prerouting priority mangle; policy accept;
        iifname { "${relay.internalInterface}", "lo" } ip saddr { ${[relay.self, ...relay.peers].map((end) => end.internal).join(", ")} } udp dport ${DRAIN_ANNOUNCEMENT_PORT} meta mark set ${PACKET_MARKS.relay} update @draining { meta mark } drop
${renderPeerReplyRule("ip", ipv4)}${renderPeerReplyRule("ip6", ipv6)}${renderGotoServiceChainRule("ip", ipv4)}${renderGotoServiceChainRule("ip6", ipv6)}${renderNeighbourAdvertRule(ipv6)}        iifname "${RELAY_VXLAN_DEVICE}" drop
    }
    chain service {
        # Replies take the path of the client's last packet, because cloud port security drops replies to packets that it
        # has not seen. A TTL of 255 marks a peer that forwards replies; peers with an older configuration do not.
        iifname "${RELAY_VXLAN_DEVICE}" ${relay.isGuest ? "meta nfproto ipv4" : "ip ttl 255"} ${markByPeer}
        iifname "${RELAY_VXLAN_DEVICE}" ${relay.isGuest ? "meta nfproto ipv6" : "ip6 hoplimit 255"} ${markByPeer}
        iifname != "${RELAY_VXLAN_DEVICE}" ct mark set 0
        # Accept relayed packets only for local connections, and never relay a packet twice.
        iifname "${RELAY_VXLAN_DEVICE}" ct state established,related meta mark set ${PACKET_MARKS.deliver} accept
        iifname "${RELAY_VXLAN_DEVICE}" drop
        # The packet belongs to no local connection.
        ct state new,invalid tcp flags & (fin | syn | rst | ack) != syn goto unknown
        # Deliver locally even while the VIP is not assigned here, because HAProxy still listens on it. Testing for the VIP
        # with "fib daddr type" would be a race: the VIP can be removed before the routing decision.
        meta mark set ${PACKET_MARKS.deliver}
    }
    chain unknown {
        meta mark set ${PACKET_MARKS.relay}
        meta mark @draining accept
        # No load balancer has this connection, so let the kernel reset it.
        meta mark set ${PACKET_MARKS.deliver}
    }
    chain output {
        type route hook output priority mangle; policy accept;
        ct mark != 0 meta mark set ct mark
${renderPacketTooBigRule("ip", "icmp type destination-unreachable", ipv4)}${renderPacketTooBigRule("ip6", "icmpv6 type packet-too-big", ipv6)}    }
    chain postrouting {
        type filter hook postrouting priority mangle; policy accept;
        # Clear the mark, or the encapsulated packet would be routed into the tunnel again.
        oifname "${RELAY_VXLAN_DEVICE}" meta mark set 0
${relay.isGuest ? "" : SET_TTL_RULES}    }
}
${renderPacketDuplicationTable(
  "ip",
  relay.peers.map((peer) => peer.internal),
)}${
    ipv6.length > 0
      ? renderPacketDuplicationTable(
          "ip6",
          relay.peers.map((peer) => peer.linkLocal),
        )
      : ""
  }`;
}

function renderGotoServiceChainRule(family: "ip" | "ip6", binds: readonly Bind[]): string {
  if (binds.length === 0) return "";
  return `        ${family} daddr . tcp dport { ${formatEndpointSet(binds)} } goto service\n`;
}

const formatAddressSet = (binds: readonly Bind[]): string =>
  [...new Set(binds.map(({ address }) => address))].join(", ");

const formatEndpointSet = (binds: readonly Bind[]): string =>
  binds.map(({ address, port }) => `${address} . ${port}`).join(", ");

/** Renders the nftables rule that marks a draining load balancer's tunnelled replies for forwarding to the client. */
function renderPeerReplyRule(family: "ip" | "ip6", binds: readonly Bind[]): string {
  if (binds.length === 0) return "";
  return `        iifname "${RELAY_VXLAN_DEVICE}" ${family} saddr . tcp sport { ${formatEndpointSet(binds)} } meta mark set ${PACKET_MARKS.answer} accept\n`;
}

/**
 * Renders the nftables rule that delivers the kernel's own ICMP error that a reply is too big for the VXLAN tunnel. The
 * local TCP stack must receive it, wherever the VIP is.
 */
function renderPacketTooBigRule(family: "ip" | "ip6", message: string, binds: readonly Bind[]): string {
  if (binds.length === 0) return "";
  return `        ${family} daddr { ${formatAddressSet(binds)} } ${message} meta mark set ${PACKET_MARKS.deliver}\n`;
}

/**
 * Renders the nftables rule that accepts neighbour advertisements sent to a new IPv6 VIP. Linux adds an IPv6 address at
 * once, but its local route later in a worker (addrconf_dad_work), which is slow on a busy server. A neighbour
 * solicitation in that gap is sent from the VIP. Without this rule, the reply is dropped and the kernel retries only
 * after a second (RFC 4861, RETRANS_TIMER).
 */
function renderNeighbourAdvertRule(binds: readonly Bind[]): string {
  if (binds.length === 0) return "";
  return `        # Accept a neighbor advertisement that arrives before the kernel has a route for a newly added VIP.
        ip6 daddr { ${formatAddressSet(binds)} } icmpv6 type nd-neighbor-advert meta mark set ${PACKET_MARKS.deliver}
`;
}

/**
 * Renders the table that copies marked packets to the peers or to the client. If this server is the client, the copy of
 * a reply comes back through `lo` with its mark, and would be copied forever without the test for the relay device.
 */
function renderPacketDuplicationTable(family: "ip" | "ip6", nextHops: readonly string[]): string {
  return `table ${family} ha_cluster_relay
delete table ${family} ha_cluster_relay
table ${family} ha_cluster_relay {
    chain prerouting {
        type filter hook prerouting priority mangle + 1; policy accept;
        meta mark ${PACKET_MARKS.relay} ${nextHops.map((hop) => `dup to ${hop} device "${RELAY_VXLAN_DEVICE}"`).join(" ")} drop
        iifname "${RELAY_VXLAN_DEVICE}" meta mark ${PACKET_MARKS.answer} dup to ${family} daddr drop
    }
}
`;
}

/**
 * The systemd unit that sets up the VXLAN tunnel between load balancers at boot; a configuration push sets it up
 * directly. `PartOf` (systemd.unit(5)) is needed because nftables.service flushes all rules when it stops, and Debian
 * restarts it on every package upgrade.
 */
export const RELAY_SYSTEMD_UNIT = `[Unit]
Description=Relay to load balancers that drain
After=networking.service nftables.service
PartOf=nftables.service
Before=haproxy.service keepalived.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=${SERVER_SCRIPTS_DIR}/relay.sh up
ExecStop=${SERVER_SCRIPTS_DIR}/relay.sh down

[Install]
WantedBy=multi-user.target
`;

/**
 * The systemd unit that announces that this load balancer is draining. A configuration push starts it, as does
 * keepalived's check when an operator marks the server for maintenance. It stops after haproxy, which waits for the
 * drain.
 */
export const DRAIN_SYSTEMD_UNIT = `[Unit]
Description=Tells the other load balancers that this one drains
Before=haproxy.service

[Service]
ExecStart=${SERVER_SCRIPTS_DIR}/drain.sh run
ExecStopPost=/bin/rm -f /run/ha-cluster/draining /run/ha-cluster/draining-standby
${renderSystemdSandbox()}`;

/**
 * A systemd drop-in that lets draining connections finish when haproxy is stopped, or restarted by a package upgrade.
 * Also disables systemd's start limit, which gives up after five crashes in 10 s. `RestartSec` keeps its default, so a
 * crashed haproxy is back after 0.1 s.
 */
const HAPROXY_DROP_IN = `[Unit]
StartLimitIntervalSec=0

[Service]
ExecStop=${SERVER_SCRIPTS_DIR}/drain.sh wait 30
`;
