#!/bin/sh
# Addresses, routes, kernel settings and the firewall, on machines of every role. Sourced by push.sh.
#
# What the next boot does is in boot-network.sh. A running machine is brought to the same state
# from /etc/ha-cluster/addresses, without taking an interface down: ifdown would cut every
# connection, this push's own as well.
set -eu

ADDRESSES=/etc/ha-cluster/addresses # lines "INTERFACE ADDRESS/LENGTH GATEWAY|-"
FIREWALL=/etc/nftables.conf
SYSCTL=/etc/sysctl.d/50-ha-cluster.conf

network_apply() {
    boot_network_apply
    if file_changed $ADDRESSES; then apply_addresses; fi
    if file_changed $SYSCTL && [ -e $SYSCTL ]; then
        gateways_answer
        # Names that only an older file set keep their value until the next boot.
        sysctl -q -p $SYSCTL
        forget_routers
        log "kernel settings: loaded"
    fi
    if file_changed $FIREWALL; then apply_firewall; fi
}

# New ones first, so that the machine is reachable all the time.
apply_addresses() {
    local interface address gateway
    files_gone $ADDRESSES >"$INCOMING/gone-addresses"
    [ ! -e $ADDRESSES ] || set_addresses
    while read -r interface address gateway; do
        # Another line may still have the address, or the gateway.
        to_keep "$interface $address" || drop_address "$interface" "$address"
        if [ "$gateway" != - ] && ! to_keep "$interface via $gateway"; then
            ip route del default via "$gateway" dev "$interface" 2>/dev/null || :
        fi
    done <"$INCOMING/gone-addresses"
    [ -e $ADDRESSES ] || return 0
    set_addresses
    wait_for 10 addresses_usable ||
        fail "IPv6 addresses are not usable after 10 s: $(ip -6 -o addr show tentative | awk '{ print $2, $4 }')"
    [ -n "$WAY_BACK" ] || new_gateways_answer
    log "addresses: $(wc -l <$ADDRESSES) set, $(wc -l <"$INCOMING/gone-addresses") gone"
}

# new_gateways_answer: those in the place of others. Or nobody outside gets an answer, and the next push may not get in.
new_gateways_answer() {
    local tree interface gateway
    while read -r tree; do
        [ ! -e "$tree$ADDRESSES" ] || cat "$tree$ADDRESSES"
    done <"$INCOMING/old-trees" >"$INCOMING/old-addresses"
    [ -s "$INCOMING/old-addresses" ] || return 0
    while read -r interface _ gateway; do
        [ "$gateway" = - ] || grep -q " $gateway\$" "$INCOMING/old-addresses" || wait_for 5 gateway_answers "$interface" "$gateway" ||
            fail "the gateway $gateway does not answer on $interface: is it the right one in the stack file?"
    done <$ADDRESSES
}

# network_note_found: before anything changes. After an interrupted push the older note holds.
network_note_found() {
    [ ! -e "$FOUND" ] || return 0
    set_by_us >"$INCOMING/set-by-us"
    {
        ip -o addr show | awk '{ print $2, $4 }'
        { ip -4 route show default && ip -6 route show default; } |
            awk '$2 == "via" && $4 == "dev" { print $5, "via", $3 }'
    } | { grep -vxF -f "$INCOMING/set-by-us" || :; } >"$FOUND"
}

# set_by_us: what $ADDRESSES says, in the form of $FOUND.
set_by_us() {
    [ ! -e $ADDRESSES ] || awk '{ print $1, $2; if ($3 != "-") print $1, "via", $3 }' $ADDRESSES
}

# No -q: it would end before cat does, which then complains.
to_keep() { { set_by_us && cat "$FOUND"; } | grep -xF "$1" >/dev/null; }

set_addresses() {
    local interface address gateway
    while read -r interface address gateway; do
        ip link set "$interface" up
        ip addr replace "$address" dev "$interface"
        [ "$gateway" = - ] || ip route replace default via "$gateway" dev "$interface"
    done <$ADDRESSES
}

# Removing the first address of a subnet takes the others with it, unless the kernel promotes them.
drop_address() {
    echo 1 >"/proc/sys/net/ipv4/conf/$1/promote_secondaries" 2>/dev/null || :
    ip addr del "$2" dev "$1" 2>/dev/null || :
}

# gateways_answer: before routers that advertise themselves are heard no more. Replies may have gone by one of them, and nobody
# have noticed that the gateway of the stack file is wrong.
gateways_answer() {
    local interface gateway
    by_routers | while read -r interface gateway; do
        wait_for 5 gateway_answers "$interface" "$gateway" ||
            fail "the IPv6 gateway $gateway does not answer on $interface. Replies go by a router that advertises itself, which
is to be believed no longer: $(advertised "$interface" | head -n 1)
Write the right one as external.ipv6.gateway, then push again."
    done
}

# Where there is no ping, nothing is judged. Its MAC is enough: a router need not answer pings.
gateway_answers() {
    command -v ping >/dev/null || return 0
    ping -n -q -c 1 -W 1 -w 1 -I "$1" "$2" >/dev/null 2>&1 || ip neigh show "$2" dev "$1" | grep -q lladdr
}

# forget_routers: what they have said would hold until its lifetime ends, which they choose. Only where the file has a gateway.
forget_routers() {
    local interface via router
    by_routers | while read -r interface _; do
        advertised "$interface" | while read -r _ via router _; do
            ip -6 route del default "$via" "$router" dev "$interface" proto ra 2>/dev/null || :
        done
    done
}

# by_routers: "INTERFACE GATEWAY" of the file, where routers have said that they are one as well.
by_routers() {
    local interface gateway
    [ ! -e $ADDRESSES ] || while read -r interface _ gateway; do
        case $gateway in *:*) [ -z "$(advertised "$interface")" ] || echo "$interface $gateway" ;; esac
    done <$ADDRESSES
}

advertised() { ip -6 route show default dev "$1" proto ra; }

# A daemon can't bind an IPv6 address while the kernel still asks whether somebody else has it
# (tentative).
addresses_usable() {
    local interface address shown
    while read -r interface address _; do
        case $address in
        *:*)
            shown=$(ip -6 -o addr show dev "$interface" to "${address%/*}")
            case $shown in
            *dadfailed*) fail "another machine already uses $address: find it before you push again" ;;
            *tentative*) return 1 ;;
            esac
            ;;
        esac
    done <$ADDRESSES
}

# The file holds our own tables only, deleted and made anew in one transaction. Tables that no file of
# ours names any longer go by name. Debian's own file flushes everything: it is never loaded here.
apply_firewall() {
    local tree family table
    while read -r tree; do network_tables_in "$tree$FIREWALL"; done <"$INCOMING/old-trees" | sort -u >"$INCOMING/old-tables"
    if file_owned $FIREWALL; then
        nft -f $FIREWALL
        "$HERE/connection-table.sh" 2>/dev/null || : # a container has its host's
        keep_running_at_boot nftables
        network_tables_in $FIREWALL >"$INCOMING/tables"
        log "firewall: loaded"
    else
        systemctl -q disable nftables
        : >"$INCOMING/tables"
    fi
    while read -r family table; do
        grep -qx "$family $table" "$INCOMING/tables" || nft delete table "$family" "$table" 2>/dev/null || :
    done <"$INCOMING/old-tables"
}

# network_tables_in FILE: "FAMILY NAME" of each, for files that are ours.
network_tables_in() {
    if [ -e "$1" ] && ! grep -q '^flush ruleset' "$1"; then
        sed -n 's/^\(add \)\{0,1\}table \([a-z0-9]*\) \([A-Za-z0-9_]*\).*/\2 \3/p' "$1"
    fi
}
