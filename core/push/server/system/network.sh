#!/bin/sh
# Applies addresses, routes, kernel settings and the firewall on servers of every role. Sourced by push.sh.
#
# boot-network.sh handles the configuration for the next boot. This script applies the same configuration to the running
# server from /etc/ha-cluster/addresses. It avoids ifdown, which would break every connection, including this push's.
set -eu

ADDRESSES=/etc/ha-cluster/addresses # this server's static addresses, as lines "INTERFACE ADDRESS/LENGTH GATEWAY|-"
ROUTES=/etc/ha-cluster/routes       # its routes besides the default ones, as lines "ADDRESS via GATEWAY dev INTERFACE"
FIREWALL=/etc/nftables.conf
SYSCTL=/etc/sysctl.d/50-ha-cluster.conf

apply_network_config() {
    select_boot_network_manager
    if file_changed $ADDRESSES; then apply_addresses; fi
    if file_changed $ADDRESSES || file_changed $ROUTES; then apply_routes; fi
    if file_changed $SYSCTL && [ -e $SYSCTL ]; then
        check_ipv6_gateways
        # Kernel settings that were removed from the sysctl file keep their values until the next boot.
        sysctl -q -p $SYSCTL
        delete_advertised_routes
        log "kernel settings: loaded"
    fi
    if file_changed $FIREWALL; then apply_firewall; fi
    if file_changed $ADDRESSES || file_changed $SYSCTL || file_changed $FIREWALL; then require_new_login; fi
}

# Nobody can restore the network of a dedicated host from outside. So the push fails, and rolls back, unless the Pulumi
# program can still log in; see confirm-network.sh. The push's own connection proves nothing, because it is established.
require_new_login() {
    [ -e "$STATE/dedicated" ] && [ "${BUNDLE-}" = files ] && [ -z "$ROLLING_BACK" ] || return 0
    mkdir -p "$RUN"
    uptime_centiseconds >"$RUN/network-changed"
    wait_for 60 test ! -e "$RUN/network-changed" && return 0
    rm -f "$RUN/network-changed"
    fail "With the new addresses and firewall, no new SSH connection reached $(uname -n) within 60 s.
Check that ssh.allowedFrom includes this machine, and that the hypervisor's address filter allows the planned addresses."
}

# Adds the new addresses before removing the old ones, so that the server stays reachable.
apply_addresses() {
    local interface address gateway
    files_list_removed_lines $ADDRESSES >"$INCOMING/gone-addresses"
    if [ -e $ADDRESSES ]; then
        [ -n "$ROLLING_BACK" ] || check_changed_gateways
        set_addresses
    fi
    while read -r interface address gateway; do
        # Another line of /etc/ha-cluster/addresses may still use this address or gateway.
        should_keep_network_entry "$interface $address" || delete_address "$interface" "$address"
        if [ "$gateway" != - ] && ! should_keep_network_entry "$interface via $gateway"; then
            ip route del default via "$gateway" dev "$interface" 2>/dev/null || :
        fi
    done <"$INCOMING/gone-addresses"
    [ -e $ADDRESSES ] || return 0
    set_addresses
    wait_for_ipv6_addresses
    log "addresses: $(wc -l <$ADDRESSES) set, $(wc -l <"$INCOMING/gone-addresses") removed"
}

apply_routes() {
    files_list_removed_lines $ROUTES | sed 's/^/route del /' | ip -force -batch - 2>/dev/null || :
    [ ! -e $ROUTES ] || sed 's/^/route replace /' $ROUTES | ip -batch -
}

wait_for_ipv6_addresses() {
    wait_for 10 are_ipv6_addresses_usable ||
        fail "duplicate address detection has not finished after 10 s for these IPv6 addresses: $(ip -6 -o addr show tentative | awk '{ print $2, $4 }')"
}

# Fails if a changed gateway is unreachable. External clients would get no replies, and the next push might not connect.
# Runs before the routes change, because a rollback cannot restore a default route that ha-cluster did not add.
check_changed_gateways() {
    local tree interface gateway
    while read -r tree; do
        [ ! -e "$tree$ADDRESSES" ] || cat "$tree$ADDRESSES"
    done <"$INCOMING/old-trees" >"$INCOMING/old-addresses"
    # A new cloud server keeps the gateways that it booted with, and the internal VIP may not exist yet.
    [ -s "$INCOMING/old-addresses" ] || has_saved_original_files || return 0
    add_addresses
    wait_for_ipv6_addresses
    while read -r interface _ gateway; do
        [ "$gateway" = - ] || grep -q "^$interface .* $gateway\$" "$INCOMING/old-addresses" || wait_for 5 is_gateway_reachable "$interface" "$gateway" ||
            fail "the gateway $gateway does not answer on $interface. Check the gateway address in the stack file."
    done <$ADDRESSES
}

# Records the addresses and default routes that ha-cluster did not add. Runs before a push changes anything. A record
# left by an interrupted push is kept.
record_unmanaged_network_entries() {
    [ ! -e "$PREEXISTING_NETWORK" ] || return 0
    list_managed_network_entries >"$INCOMING/set-by-us"
    {
        ip -o addr show | awk '{ print $2, $4 }'
        { ip -4 route show default && ip -6 route show default; } |
            awk '$2 == "via" && $4 == "dev" { print $5, "via", $3 }'
    } | { grep -vxF -f "$INCOMING/set-by-us" || :; } >"$PREEXISTING_NETWORK"
}

# Prints the addresses and default routes in $ADDRESSES, in the format of $PREEXISTING_NETWORK.
list_managed_network_entries() {
    [ ! -e $ADDRESSES ] || awk '{ print $1, $2; if ($3 != "-") print $1, "via", $3 }' $ADDRESSES
}

# Whether an address or route is still configured, or was not added by ha-cluster. Avoids grep -q, which could exit
# before cat finishes and make cat report a broken pipe.
should_keep_network_entry() { { list_managed_network_entries && cat "$PREEXISTING_NETWORK"; } | grep -xF "$1" >/dev/null; }

add_addresses() {
    local interface address
    while read -r interface address _; do
        ip link set "$interface" up
        ip addr replace "$address" dev "$interface"
    done <$ADDRESSES
}

set_addresses() {
    local interface gateway
    add_addresses
    while read -r interface _ gateway; do
        [ "$gateway" = - ] || ip route replace default via "$gateway" dev "$interface"
    done <$ADDRESSES
}

# Deleting a subnet's primary address also deletes its secondary addresses, unless promote_secondaries is set.
delete_address() {
    echo 1 >"/proc/sys/net/ipv4/conf/$1/promote_secondaries" 2>/dev/null || :
    ip addr del "$2" dev "$1" 2>/dev/null || :
}

# Checks the configured IPv6 gateways before router advertisements are disabled. Until now, an advertised route may have
# hidden a wrong gateway in the stack file.
check_ipv6_gateways() {
    local interface gateway
    list_gateways_with_advertised_routes | while read -r interface gateway; do
        wait_for 5 is_gateway_reachable "$interface" "$gateway" ||
            fail "the IPv6 gateway $gateway does not answer on $interface. Replies currently use a route from a router advertisement,
which this push would remove: $(list_advertised_routes "$interface" | head -n 1)
Correct external.ipv6.gateway in the stack file, then run pulumi up again."
    done
}

# A gateway may ignore pings, so a resolved MAC address also counts as reachable. Always true if ping is not installed.
is_gateway_reachable() {
    local ping
    ping=$(command -v ping) || return 0
    case $2 in *:*) ping=$(command -v ping6 || echo "$ping") ;; esac # the ping of Ubuntu 16.04 has no IPv6
    "$ping" -n -q -c 1 -W 1 -w 1 -I "$1" "$2" >/dev/null 2>&1 || ip neigh show "$2" dev "$1" | grep -q lladdr
}

# Deletes default routes learned from router advertisements, which would otherwise last as long as the router chose.
# Applies only to interfaces with a configured IPv6 gateway.
delete_advertised_routes() {
    local interface kind next_hop
    list_gateways_with_advertised_routes | while read -r interface _; do
        list_advertised_routes "$interface" | while read -r _ kind next_hop _; do
            # Debian 13's systemd-networkd uses next hop objects ("nhid ID"), and the kernel refuses "dev" with those.
            if [ "$kind" = nhid ]; then set --; else set -- dev "$interface"; fi
            ip -6 route del default "$kind" "$next_hop" "$@" proto ra 2>/dev/null || :
        done
    done
}

# Prints "INTERFACE GATEWAY" for each configured IPv6 gateway whose interface also has an advertised default route.
list_gateways_with_advertised_routes() {
    local interface gateway
    [ ! -e $ADDRESSES ] || while read -r interface _ gateway; do
        case $gateway in *:*) [ -z "$(list_advertised_routes "$interface")" ] || echo "$interface $gateway" ;; esac
    done <$ADDRESSES
}

list_advertised_routes() { ip -6 route show default dev "$1" proto ra; }

# A daemon cannot bind an IPv6 address while it is tentative, that is, during duplicate address detection.
are_ipv6_addresses_usable() {
    local interface address address_info
    while read -r interface address _; do
        case $address in
        *:*)
            address_info=$(ip -6 -o addr show dev "$interface" to "${address%/*}")
            case $address_info in
            *dadfailed*) fail "another machine already uses $address. Remove the address from that machine, then run pulumi up again." ;;
            *tentative*) return 1 ;;
            esac
            ;;
        esac
    done <$ADDRESSES
}

# The firewall file recreates only ha-cluster's tables, in one transaction. Tables that it no longer defines are deleted
# by name. Debian's default nftables.conf flushes the whole ruleset, so it is never loaded here.
apply_firewall() {
    local tree family table
    while read -r tree; do network_list_nft_tables "$tree$FIREWALL"; done <"$INCOMING/old-trees" | sort -u >"$INCOMING/old-tables"
    if is_managed_file $FIREWALL; then
        nft -f $FIREWALL
        "$HERE/connection-table.sh" 2>/dev/null || : # fails in a container, which uses the host's limit
        keep_running_at_boot nftables
        network_list_nft_tables $FIREWALL >"$INCOMING/tables"
        log "firewall: loaded"
    else
        systemctl -q disable nftables
        : >"$INCOMING/tables"
    fi
    while read -r family table; do
        grep -qx "$family $table" "$INCOMING/tables" || nft delete table "$family" "$table" 2>/dev/null || :
    done <"$INCOMING/old-tables"
}

# network_list_nft_tables FILE: prints "FAMILY NAME" for each table. Skips Debian's default file ("flush ruleset").
network_list_nft_tables() {
    if [ -e "$1" ] && ! grep -q '^flush ruleset' "$1"; then
        sed -n 's/^\(add \)\{0,1\}table \([a-z0-9]*\) \([A-Za-z0-9_]*\).*/\2 \3/p' "$1"
    fi
}
