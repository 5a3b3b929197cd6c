#!/bin/sh
# Sentinel's client-reconfig-script: when the writer changes, makes the local Redis replicate from it immediately.
# With the arguments "by ADDRESS", it gets the writer from the Sentinel at ADDRESS; see redis-notified.sh.
#
# Sentinel alone takes 8 s or more. Meanwhile, a demoted writer that still has a replica accepts writes that are lost.
# shellcheck disable=SC2153 # the systemd unit sets the variables
set -eu

sentinel_address=$NODE
[ "$1" != by ] || sentinel_address=$2
# Query the current writer instead of using Sentinel's arguments, because two runs may finish out of order.
writer=$(redis-cli -h "$sentinel_address" -p 26379 SENTINEL get-master-addr-by-name writer | sed -n 1p)
if [ -z "$writer" ] || [ "$writer" = "$NODE" ]; then exit 0; fi
printf 'REPLICAOF %s %s\nCONFIG REWRITE\n' "$writer" "$PORT" | "${0%/*}/redis-configure.sh" tell_server 2>/dev/null || :
