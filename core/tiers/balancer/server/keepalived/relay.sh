#!/bin/sh
# Manages the VXLAN between the load balancers' internal addresses. The active load balancer uses it to relay packets to
# a draining one (see drain.sh). A tunnel is needed because the hypervisor drops packets sent with a client's source
# address, and the internal network has no IPv6.
#
#   relay.sh up       applies /etc/ha-cluster/relay; idempotent
#   relay.sh down     removes the device, routes and rules
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"

SETTINGS=/etc/ha-cluster/relay
PEERS=/etc/ha-cluster/relay-peers # the other load balancers, as lines "INTERNAL_IP MAC LINK_LOCAL_IP"
RULES=/etc/ha-cluster/relay.nft
SYSCTLS=/run/sysctl.d/zz-ha-cluster-relay.conf # sorts last, so that it overrides the image's files

DEVICE=ha-relay # the VXLAN device's name; must match relay.nft
VNI=6801
VXLAN_OVERHEAD_BYTES=50 # the IPv4, UDP, VXLAN and Ethernet headers
LOCAL_DELIVERY_TABLE=6801 RELAY_TABLE=6802 # routing table numbers, also used as the preferences of their rules
FIRST_REPLY_PREFERENCE=6811 # the preference of the rule for replies to the first peer; each further peer adds 1

set_up_relay() {
    local families family preference internal mac link_local
    families=$(setting $SETTINGS FAMILIES)
    ensure_vxlan_device "$(setting $SETTINGS INTERNAL)" "$(setting $SETTINGS MAC)" "$(setting $SETTINGS PORT)"
    for family in $families; do
        add_relay_routes "$family"
    done
    preference=$FIRST_REPLY_PREFERENCE
    while read -r internal mac link_local; do
        bridge fdb replace "$mac" dev $DEVICE dst "$internal"
        ip neigh replace "$internal" lladdr "$mac" nud permanent dev $DEVICE
        add_reply_route 4 "$internal" "$mac" $preference
        case $families in
        *6*)
            ip neigh replace "$link_local" lladdr "$mac" nud permanent dev $DEVICE
            add_reply_route 6 "$link_local" "$mac" $preference
            ;;
        esac
        preference=$((preference + 1))
    done <$PEERS
    case $families in *6*) ;; *) nft delete table ip6 ha_cluster_relay 2>/dev/null || : ;; esac
    nft -f $RULES
}

# ensure_vxlan_device INTERNAL MAC PORT: sets up the VXLAN device with this internal address, MAC and UDP port.
#
# No underlying device is given, because the kernel would then cap the MTU below that device's. Oversized packets are
# fragmented instead, so that a handover does not lower the clients' path MTU.
ensure_vxlan_device() {
    local link_details
    disable_reverse_path_filter # udev applies the sysctl files as soon as the device exists
    link_details=$(ip -d -o link show $DEVICE 2>/dev/null) || link_details=
    case $link_details in
    *"link/ether $2 "*"vxlan id $VNI local $1 "*"dstport $3 "*) ;;
    *)
        [ -z "$link_details" ] || ip link del $DEVICE
        ip link add $DEVICE address "$2" type vxlan id $VNI local "$1" dstport "$3" nolearning
        ;;
    esac
    ip link set $DEVICE mtu "$(cat "/sys/class/net/$(setting $SETTINGS MTU_OF)/mtu")" arp off up
    disable_reverse_path_filter
}

# Relayed packets have client source addresses that are not routed through this device, so rp_filter must be off on it.
# The kernel uses the higher of the device's value and "all", so "all" is first copied to the other devices.
# Debian 13 turns the filter on for every device whenever systemd-sysctl runs, unless a file names that device.
disable_reverse_path_filter() {
    local conf all filter
    conf=/proc/sys/net/ipv4/conf
    all=$(cat $conf/all/rp_filter)
    install -d -m 0755 "${SYSCTLS%/*}"
    [ -s $SYSCTLS ] || (umask 022 && printf 'net.ipv4.conf.%s.rp_filter = 0\n' all $DEVICE >$SYSCTLS)
    if [ "$all" != 0 ]; then
        for filter in "$conf"/*/rp_filter; do
            [ "$(cat "$filter")" -ge "$all" ] || echo "$all" >"$filter"
        done
        echo 0 >$conf/all/rp_filter
    fi
    [ ! -e $conf/$DEVICE ] || echo 0 >$conf/$DEVICE/rp_filter
}

# add_relay_routes FAMILY: delivers marked packets locally, whatever their destination, and resolves the relay's next
# hops on the relay device.
add_relay_routes() {
    ip "-$1" route replace local default dev lo table $LOCAL_DELIVERY_TABLE
    ip "-$1" route replace default dev $DEVICE table $RELAY_TABLE mtu lock "$(cat /sys/class/net/$DEVICE/mtu)"
    ensure_routing_rule "$1" $LOCAL_DELIVERY_TABLE $LOCAL_DELIVERY_TABLE fwmark "$(setting $SETTINGS DELIVER_MARK)"
    ensure_routing_rule "$1" $RELAY_TABLE $RELAY_TABLE oif $DEVICE
}

# add_reply_route FAMILY PEER MAC PREFERENCE: routes replies back through the peer that relayed the connection.
# relay.nft marks those replies with the last four bytes of the peer's MAC, which are also its routing table number.
add_reply_route() {
    local mark table
    mark=0x$(echo "$3" | cut -c 7- | tr -d :)
    table=$(printf %d "$mark")
    ip "-$1" route replace default via "$2" dev $DEVICE onlink table "$table" mtu "$(tunnel_mtu)"
    ensure_routing_rule "$1" "$4" "$table" fwmark "$(printf '0x%x' "$table")"
}

# Prints the largest packet size that the tunnel carries unfragmented. Locally generated packets can be sized to fit.
tunnel_mtu() {
    local device tunnel_mtu relay_mtu
    device=$(ip -o addr show to "$(setting $SETTINGS INTERNAL)" | awk '{ print $2; exit }')
    tunnel_mtu=$(($(cat "/sys/class/net/$device/mtu") - VXLAN_OVERHEAD_BYTES))
    relay_mtu=$(cat /sys/class/net/$DEVICE/mtu)
    echo $((tunnel_mtu < relay_mtu ? tunnel_mtu : relay_mtu))
}

# ensure_routing_rule FAMILY PREFERENCE TABLE SELECTOR…: adds the policy routing rule (`ip rule`) if it is missing.
ensure_routing_rule() {
    local family="$1" pref="$2" to="$3"
    shift 3
    case "$(ip "-$family" rule show pref "$pref")" in
    *" $* lookup $to"*) ;;
    *)
        remove_routing_rule "$family" "$pref"
        ip "-$family" rule add "$@" lookup "$to" pref "$pref"
        ;;
    esac
}

remove_routing_rule() {
    while ip "-$1" rule del pref "$2" 2>/dev/null; do :; done
}

tear_down_relay() {
    local family pref table
    for family in inet ip ip6; do nft delete table "$family" ha_cluster_relay 2>/dev/null || :; done
    for family in 4 6; do
        ip "-$family" rule show | sed -n 's/^\(68[0-9][0-9]\):.* lookup \([0-9]*\).*/\1 \2/p' | while read -r pref table; do
            remove_routing_rule "$family" "$pref"
            ip "-$family" route flush table "$table" 2>/dev/null || :
        done
    done
    ip link del $DEVICE 2>/dev/null || :
    rm -f $SYSCTLS
}

case "$1" in
up) set_up_relay ;;
down) tear_down_relay ;;
*)
    echo "usage: relay.sh up|down" >&2
    exit 2
    ;;
esac
