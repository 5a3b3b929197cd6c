#!/bin/sh
# shellcheck disable=SC1091,SC2153 # the sourced files exist only on the server
# Restarts MariaDB only if all other nodes are Synced, then waits until this node is Synced again.
set -eu
is_synced() { curl --silent --fail --output /dev/null --max-time 3 "http://$1:9200/"; }
. /etc/ha-cluster/galera
for node in $NODES; do
    [ "$node" = "$NODE" ] || is_synced "$node"
done
systemctl restart mariadb
attempts_left=1800
until is_synced "$NODE"; do
    attempts_left=$((attempts_left - 1))
    [ "$attempts_left" -gt 0 ] || exit 1
    sleep 0.1
done
