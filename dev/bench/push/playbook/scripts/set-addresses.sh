#!/bin/sh
# Applies the addresses to the running server. /etc/network/interfaces takes effect only at the next boot.
set -eu
while read -r interface address gateway; do
    ip addr replace "$address" dev "$interface"
    [ "$gateway" = - ] || ip route replace default via "$gateway" dev "$interface"
done </etc/ha-cluster/addresses
