#!/bin/sh
# Checks which VIPs this server holds. Sourced by push.sh, drain.sh and notify.sh.
set -eu

VIPS=/etc/ha-cluster/vips # the configured VIPs, as lines "INTERFACE ADDRESS/LENGTH"

# has_vip INTERFACE ADDRESS/LENGTH: whether the address is assigned to that interface.
has_vip() { [ -n "$(ip -o addr show dev "$1" to "${2%/*}" 2>/dev/null)" ]; }

holds_all_vips() {
    local interface address
    [ -e $VIPS ] || return 0
    while read -r interface address; do
        has_vip "$interface" "$address" || return 1
    done <$VIPS
}

holds_any_vip() {
    local interface address
    [ -e $VIPS ] || return 1
    while read -r interface address; do
        ! has_vip "$interface" "$address" || return 0
    done <$VIPS
    return 1
}

holds_no_vip() { ! holds_any_vip; }
