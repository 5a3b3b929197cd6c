#!/bin/sh
# Hands the VIPs over to another load balancer before this one is changed.
set -eu
[ -e /run/ha-cluster/master ] || exit 0
: >/run/ha-cluster/maintenance
! systemctl cat ha-cluster-drain >/dev/null 2>&1 || systemctl restart ha-cluster-drain
holds_any_vip() {
    while read -r interface address; do
        [ -z "$(ip -o addr show dev "$interface" to "${address%/*}")" ] || return 0
    done </etc/ha-cluster/vips
    return 1
}
attempts_left=120
while holds_any_vip && [ "$attempts_left" -gt 0 ]; do
    attempts_left=$((attempts_left - 1))
    sleep 0.1
done
