#!/bin/sh
# Joins a host's guests to those of the other hosts: a bridge on each host, and VXLAN over WireGuard between them.
#
#   host.sh up                          Creates what is missing, and mounts the guests' disks. Runs at boot.
#   host.sh key                         Prints the public key. The private key never leaves the host.
#   host.sh add-peer SLOT ENDPOINT KEY  Trusts the host in that slot, instead of any earlier one.
#   host.sh await-peer SLOT             Fails unless that host answers.
#   host.sh remove-peer SLOT
set -eu
umask 077

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/guests.sh"

PRIVATE_KEY=/etc/wireguard/ha-wg.key
PEERS=/etc/wireguard/ha-wg.peers # one file per slot, in the format of wg(8)
TUNNEL_NETWORK=169.254.77        # the host in slot N has the address N

bring_up() {
    local slot address peer image
    slot=$(setting $HOST_SETTINGS SLOT) address=$(setting $HOST_SETTINGS ADDRESS)
    for image in "$GUESTS"/*.img; do
        [ ! -e "$image" ] || mount_guest_disk "$(basename "$image" .img)" || log "Cannot mount $image."
    done
    [ -s $PRIVATE_KEY ] || { wg genkey >$PRIVATE_KEY && sync $PRIVATE_KEY; }
    [ -d /sys/class/net/ha-wg ] || wg-quick up ha-wg
    wg set ha-wg private-key $PRIVATE_KEY
    load_peers
    ip link set ha-wg mtu $((GUEST_MTU + 50)) up
    ip addr replace "$TUNNEL_NETWORK.$slot/29" dev ha-wg
    # A bridge without an address of its own would take that of whichever guest has the lowest.
    [ -d /sys/class/net/ha-br ] || ip link add ha-br address "$(format_mac "${address%/*}")" type bridge mcast_snooping 0
    [ -d /sys/class/net/ha-vx ] || ip link add ha-vx type vxlan id 1 dev ha-wg dstport "$(setting $HOST_SETTINGS VXLAN_PORT)"
    for peer in 1 2 3; do
        [ $peer = "$slot" ] || bridge fdb append 00:00:00:00:00:00 dev ha-vx dst "$TUNNEL_NETWORK.$peer"
    done
    ip link set ha-vx mtu "$GUEST_MTU" master ha-br up
    ip link set ha-br mtu "$GUEST_MTU" up
    if ! ip -o addr show dev ha-br | grep -qF " $address "; then
        ip -4 addr flush dev ha-br
        ip addr add "$address" dev ha-br
    fi
}

load_peers() {
    local peer
    for peer in "$PEERS"/*; do [ ! -e "$peer" ] || wg addconf ha-wg "$peer"; done
}

remove_peer() {
    [ -e "$PEERS/$1" ] || return 0
    wg set ha-wg peer "$(setting "$PEERS/$1" PublicKey)" remove
    rm "$PEERS/$1"
}

# The keepalive also tells a peer when this host's address has changed.
add_peer() {
    grep -qsxF "PublicKey=$3" "$PEERS/$1" || remove_peer "$1"
    mkdir -p $PEERS
    printf '%s\n' '[Peer]' "PublicKey=$3" "Endpoint=$2" "AllowedIPs=$TUNNEL_NETWORK.$1/32" PersistentKeepalive=5 >"$PEERS/$1"
    sync "$PEERS/$1"
    wg addconf ha-wg "$PEERS/$1"
}

is_peer_reachable() { ping -q -c 1 -W 1 -M "do" -s $((GUEST_MTU + 50 - 28)) "$TUNNEL_NETWORK.$1" >/dev/null 2>&1; }

case ${1-} in
up) bring_up ;;
key) wg pubkey <$PRIVATE_KEY ;;
add-peer) add_peer "$2" "$3" "$4" ;;
await-peer)
    wait_for 30 is_peer_reachable "$2" ||
        fail "$(uname -n) cannot reach the host at $(setting "$PEERS/$2" Endpoint). Let UDP packets of $((GUEST_MTU + 110)) bytes pass between the hosts on that port, then run pulumi up again."
    ;;
remove-peer) remove_peer "$2" ;;
*) fail "usage: host.sh up|key|add-peer|await-peer|remove-peer" ;;
esac
