#!/bin/sh
# Where the VIPs are. Sourced by push.sh and drain.sh.
set -eu

VIPS=/etc/ha-cluster/vips # lines "INTERFACE ADDRESS/LENGTH"

# addresses_held [SELECTOR…]: in lines like those. Verbs and tests read by it too (operate/holders.ts).
addresses_held() { ip -o addr show "$@" | awk '{ print $2, $4 }'; }

# has_vip INTERFACE ADDRESS/LENGTH
has_vip() { [ -n "$(addresses_held dev "$1" to "${2%/*}" 2>/dev/null)" ]; }

holds_all_vips() {
    local interface address
    [ -e $VIPS ] || return 0
    while read -r interface address; do
        has_vip "$interface" "$address" || return 1
    done <$VIPS
}

# Any of them.
holds_vip() {
    local interface address
    [ -e $VIPS ] || return 1
    while read -r interface address; do
        ! has_vip "$interface" "$address" || return 0
    done <$VIPS
    return 1
}

lacks_vips() { ! holds_vip; }
