#!/bin/sh
# The way by which the load balancer that has the VIPs passes on what belongs to one that drains (drain.sh): a VXLAN
# between the internal addresses. A tunnel, as a hypervisor lets nobody send from a client's address, and the
# internal network has no IPv6.
#
#   relay.sh up    as /etc/ha-cluster/relay says; changes nothing when it is so
#   relay.sh down  takes everything away again
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"

SETTINGS=/etc/ha-cluster/relay
PEERS=/etc/ha-cluster/relay-peers # lines "INTERNAL MAC LINK-LOCAL"
RULES=/etc/ha-cluster/relay.nft

DEVICE=ha-relay # also in relay.nft
VNI=6801
HEADERS=50 # of a VXLAN: IPv4, UDP, its own, Ethernet
DELIVER=6801 RELAY=6802 # routing tables, and the preferences of the rules that lead to them
ANSWERS=6811            # preference of the rule for what goes back to the first peer; the next one has the next

up() {
    local families family preference internal mac link_local
    families=$(setting $SETTINGS FAMILIES)
    make_device "$(setting $SETTINGS INTERNAL)" "$(setting $SETTINGS MAC)" "$(setting $SETTINGS PORT)"
    for family in $families; do
        make_routes "$family"
    done
    preference=$ANSWERS
    while read -r internal mac link_local; do
        bridge fdb replace "$mac" dev $DEVICE dst "$internal"
        ip neigh replace "$internal" lladdr "$mac" nud permanent dev $DEVICE
        make_way 4 "$internal" "$mac" $preference
        case $families in
        *6*)
            ip neigh replace "$link_local" lladdr "$mac" nud permanent dev $DEVICE
            make_way 6 "$link_local" "$mac" $preference
            ;;
        esac
        preference=$((preference + 1))
    done <$PEERS
    case $families in *6*) ;; *) nft delete table ip6 ha_cluster_relay 2>/dev/null || : ;; esac
    nft -f $RULES
}

# make_device INTERNAL MAC PORT
#
# No lower device is named: the kernel would then keep the MTU below that one's. What doesn't fit goes in
# fragments, rather than making clients learn a smaller MTU for the sake of a handover.
make_device() {
    local shown
    shown=$(ip -d -o link show $DEVICE 2>/dev/null) || shown=
    case $shown in
    *"link/ether $2 "*"vxlan id $VNI local $1 "*"dstport $3 "*) ;;
    *)
        [ -z "$shown" ] || ip link del $DEVICE
        ip link add $DEVICE address "$2" type vxlan id $VNI local "$1" dstport "$3" nolearning
        ;;
    esac
    ip link set $DEVICE mtu "$(cat "/sys/class/net/$(setting $SETTINGS MTU_OF)/mtu")" arp off up
    accept_any_sender
}

# Clients' packets come from where no route leads back: no reverse path filter on this device. The kernel
# takes the stricter of the device's own and of "all", so the latter moves to the other devices.
accept_any_sender() {
    local conf all filter
    conf=/proc/sys/net/ipv4/conf
    all=$(cat $conf/all/rp_filter)
    if [ "$all" != 0 ]; then
        for filter in "$conf"/*/rp_filter; do
            [ "$(cat "$filter")" -ge "$all" ] || echo "$all" >"$filter"
        done
        echo 0 >$conf/all/rp_filter
    fi
    echo 0 >$conf/$DEVICE/rp_filter
}

# make_routes FAMILY: marked packets are for this machine whatever their address; next hops on the relay device
# are looked up there.
make_routes() {
    ip "-$1" route replace local default dev lo table $DELIVER
    ip "-$1" route replace default dev $DEVICE table $RELAY mtu lock "$(cat /sys/class/net/$DEVICE/mtu)"
    make_rule "$1" $DELIVER $DELIVER fwmark "$(setting $SETTINGS DELIVER_MARK)"
    make_rule "$1" $RELAY $RELAY oif $DEVICE
}

# make_way FAMILY PEER MAC PREFERENCE: for answers to what this peer has relayed; relay.nft marks them with the end of its MAC, which is the
# number of its table, too.
make_way() {
    local mark table
    mark=0x$(echo "$3" | cut -c 7- | tr -d :)
    table=$(printf %d "$mark")
    ip "-$1" route replace default via "$2" dev $DEVICE onlink table "$table" mtu "$(room)"
    make_rule "$1" "$4" "$table" fwmark "$(printf '0x%x' "$table")"
}

# room: the largest packet that the tunnel takes without fragments. What this machine sends itself it can make smaller.
room() {
    local device room outside
    device=$(ip -o addr show to "$(setting $SETTINGS INTERNAL)" | awk '{ print $2; exit }')
    room=$(($(cat "/sys/class/net/$device/mtu") - HEADERS))
    outside=$(cat /sys/class/net/$DEVICE/mtu)
    echo $((room < outside ? room : outside))
}

# make_rule FAMILY PREFERENCE TABLE SELECTOR…
make_rule() {
    local family="$1" pref="$2" to="$3"
    shift 3
    case "$(ip "-$family" rule show pref "$pref")" in
    *" $* lookup $to"*) ;;
    *)
        remove_rule "$family" "$pref"
        ip "-$family" rule add "$@" lookup "$to" pref "$pref"
        ;;
    esac
}

remove_rule() {
    while ip "-$1" rule del pref "$2" 2>/dev/null; do :; done
}

down() {
    local family pref table
    for family in inet ip ip6; do nft delete table "$family" ha_cluster_relay 2>/dev/null || :; done
    for family in 4 6; do
        ip "-$family" rule show | sed -n 's/^\(68[0-9][0-9]\):.* lookup \([0-9]*\).*/\1 \2/p' | while read -r pref table; do
            remove_rule "$family" "$pref"
            ip "-$family" route flush table "$table" 2>/dev/null || :
        done
    done
    ip link del $DEVICE 2>/dev/null || :
}

case "$1" in
up) up ;;
down) down ;;
*)
    echo "usage: relay.sh up|down" >&2
    exit 2
    ;;
esac
