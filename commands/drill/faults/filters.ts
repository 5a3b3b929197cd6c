import type { FaultScripts } from "./unit.ts";

export type MacAddresses = string[];

/** Faults use their own nftables table, so that deleting it leaves all other rules intact. */
const FAULT_NFTABLES_TABLE = "ha_cluster_fault";
const NFTABLES_CHAIN_OPTIONS = "priority -300; policy accept;";

const DELETE_FAULT_NFTABLES_SCRIPT = ["inet", "netdev"]
  .map((family) => `nft delete table ${family} ${FAULT_NFTABLES_TABLE} 2>/dev/null || :`)
  .join("\n");

/** Returns shell code that sets `$interface` to the network interface with this address. */
export function renderInterfaceLookup(address: string): string {
  return `interface=$(ip -oneline address show | awk -v address='${address}' 'index($4, address "/") == 1 { print $2 }')
[ -n "$interface" ]`;
}

/**
 * Filters incoming and outgoing IP packets with nftables rules. The rules may use `$interface` if `prepare` sets it.
 */
export function renderPacketFilterScripts(prepare: string, rules: { in: string; out: string }): FaultScripts {
  return {
    injectScript: `${prepare}
nft -f - <<END_OF_RULES
table inet ${FAULT_NFTABLES_TABLE} {
    chain in {
        type filter hook prerouting ${NFTABLES_CHAIN_OPTIONS}
        ${rules.in}
    }
    chain out {
        type filter hook output ${NFTABLES_CHAIN_OPTIONS}
        ${rules.out}
    }
}
END_OF_RULES`,
    revertScript: DELETE_FAULT_NFTABLES_SCRIPT,
  };
}

/** Shell code that sets `$devices` to all interfaces except loopback, in nftables list syntax. */
const LIST_NETWORK_INTERFACES_SCRIPT = `devices=$(ls /sys/class/net | grep -vx lo | sed 's/.*/"&"/' | paste -sd,)`;

/** Returns scripts that add and remove an nftables netdev table, which filters Ethernet frames of every protocol. */
function renderEthernetFilterScripts(chains: string): FaultScripts {
  return {
    injectScript: `${LIST_NETWORK_INTERFACES_SCRIPT}
nft -f - <<END_OF_RULES
table netdev ${FAULT_NFTABLES_TABLE} {
${chains}}
END_OF_RULES`,
    revertScript: DELETE_FAULT_NFTABLES_SCRIPT,
  };
}

function renderIngressChain(rule: string): string {
  return `    chain in {
        type filter hook ingress devices = { $devices } ${NFTABLES_CHAIN_OPTIONS}
        ${rule}
    }
`;
}

/**
 * Drops all frames except those to and from the given MAC addresses. This includes ARP, which an inet table cannot
 * filter: a partitioned master that kept announcing the VIPs would still attract traffic. Egress filtering requires
 * Linux 5.16 or later.
 *
 * @param addresses the IP addresses of the same servers, for which ARP broadcasts stay allowed
 */
export function renderNetworkPartitionScripts(macs: MacAddresses, addresses: readonly string[]): FaultScripts {
  return renderEthernetFilterScripts(`${renderIngressChain(`ether saddr != { ${macs.join(", ")} } drop`)}    chain out {
        type filter hook egress devices = { $devices } ${NFTABLES_CHAIN_OPTIONS}
        ether daddr { ${macs.join(", ")} } accept
        arp daddr ip { ${addresses.join(", ")} } accept
        drop
    }
`);
}

/** Drops all incoming frames from the given MAC addresses. */
export function renderMacBlockScripts(macs: MacAddresses): FaultScripts {
  return renderEthernetFilterScripts(renderIngressChain(`ether saddr { ${macs.join(", ")} } drop`));
}

/**
 * Simulates an unplugged cable. Unlike a real one, setting the interface down removes its IPv6 addresses and routes, so
 * the scripts save and restore them. VIPs are not restored, because keepalived manages them.
 */
export function renderLinkDownScripts(address: string): FaultScripts {
  const stateDirectory = "/run/ha-cluster-fault";
  return {
    injectScript: `${renderInterfaceLookup(address)}
echo "$interface" >${stateDirectory}/interface
ip -oneline -6 address show dev "$interface" scope global | awk '{ print $4 }' | while read -r each; do
    grep -qsF " $each" /etc/ha-cluster/vips || echo "$each"
done >${stateDirectory}/addresses
ip -4 route show default dev "$interface" | sed 's/^/-4 /' >${stateDirectory}/routes
ip -6 route show default dev "$interface" | sed 's/^/-6 /' >>${stateDirectory}/routes
ip link set "$interface" down`,
    revertScript: `interface=$(cat ${stateDirectory}/interface)
ip link set "$interface" up
while read -r each; do ip -6 address replace "$each" dev "$interface" nodad; done <${stateDirectory}/addresses
while read -r family route; do
    # shellcheck disable=SC2086 # words of a route
    ip $family route replace $route dev "$interface"
done <${stateDirectory}/routes`,
  };
}

/** Drops the IPv4 and ARP frames that come from the default gateway. The other hosts on the link stay reachable. */
export function renderGatewayLossScripts(): FaultScripts {
  const { injectScript, revertScript } = renderEthernetFilterScripts(
    renderIngressChain("ether saddr $mac ether type { ip, arp } drop"),
  );
  return {
    injectScript: `gateway=$(ip -4 route show default | awk '{ print $3; exit }')
mac=$(ip neighbor show "$gateway" | sed -n 's/.* lladdr \\([^ ]*\\).*/\\1/p' | head -n 1)
[ -n "$mac" ]
${injectScript}`,
    revertScript,
  };
}

export function renderIpv6RouteLossScripts(): FaultScripts {
  const saved = "/run/ha-cluster-fault/routes";
  return {
    injectScript: `ip -6 route save default >${saved}\nip -6 route flush default`,
    revertScript: `ip -6 route restore <${saved}`,
  };
}

/** Drops a random 30% of the IP packets that arrive on the interface with this address. */
export function renderPacketLossScripts(address: string): FaultScripts {
  return renderPacketFilterScripts(renderInterfaceLookup(address), {
    in: 'iifname "$interface" numgen random mod 100 < 30 drop',
    out: "",
  });
}

/** Drops the IP packets above 500 bytes on the interface with this address, in both directions, except those of SSH. */
export function renderLargePacketLossScripts(address: string): FaultScripts {
  const rule = "meta length > 500 drop";
  return renderPacketFilterScripts(renderInterfaceLookup(address), {
    in: `tcp dport 22 accept; tcp sport 22 accept; iifname "$interface" ${rule}`,
    out: `tcp dport 22 accept; tcp sport 22 accept; oifname "$interface" ${rule}`,
  });
}

/** Drops all packets from the given IPv4 addresses, except those of SSH sessions through this server. */
export function renderAddressBlockScripts(addresses: readonly string[]): FaultScripts {
  return renderPacketFilterScripts("", {
    in: `tcp sport 22 accept; ip saddr { ${addresses.join(", ")} } drop`,
    out: "",
  });
}

/** Resets this server's connections to the given `address:port` endpoints, if they are IPv4. */
export function renderEndpointRejectScripts(endpoints: readonly string[]): FaultScripts {
  const elements = endpoints.filter((each) => !each.startsWith("[")).map((each) => each.replace(":", " . "));
  return renderPacketFilterScripts("", {
    in: "",
    out: `ip daddr . tcp dport { ${elements.join(", ")} } reject with tcp reset`,
  });
}

/** Drops new TCP connections on the interface with this address, except to SSH, like a mistaken firewall rule. */
export function renderPortBlockScripts(address: string): FaultScripts {
  return renderPacketFilterScripts(renderInterfaceLookup(address), {
    in: 'iifname "$interface" tcp dport != 22 tcp flags & (syn | ack) == syn drop',
    out: "",
  });
}
