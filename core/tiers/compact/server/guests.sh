#!/bin/sh
# What a host's scripts know about its guests. Sourced, never executed.
# shellcheck disable=SC2034 # used by the scripts that source this file
set -eu

HOST_SETTINGS=/etc/ha-cluster/host
GUESTS=/var/lib/ha-cluster-guests      # ID.img is a guest's disk, which is mounted at ID
GUEST_SETTINGS=/etc/ha-cluster-guests  # ID.nft has a guest's addresses, ID.uid its root's user ID, and ID.export its shared folders
GUEST_MTU=1330                         # with VXLAN and WireGuard, a packet fits a cloud's MTU of 1442

# format_mac ADDRESS: prints the MAC address that belongs to an internal IPv4 address.
format_mac() { echo "$1" | awk -F . '{ printf "02:00:%02x:%02x:%02x:%02x\n", $1, $2, $3, $4 }'; }

mount_guest_disk() {
    mountpoint -q "$GUESTS/$1" ||
        mount -o "loop,noatime,resuid=$(cat "$GUEST_SETTINGS/$1.uid" 2>/dev/null || echo 0)" "$GUESTS/$1.img" "$GUESTS/$1"
}

# list_guests [FILTER…]: prints "ID ROLE" for each guest that matches, as in `status=running`.
list_guests() { incus list --format csv --columns n,user.role "$@" </dev/null | tr , ' ' | awk 'NF == 2'; }

# run_in_guest ID COMMAND…
run_in_guest() {
    local id="$1"
    shift
    command incus exec -T "$id" -- "$@"
}
