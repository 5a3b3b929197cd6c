#!/bin/sh
# Sentinel runs this when it hears of another writer (client-reconfig-script): the server beside it follows that one at once.
# With "by ADDRESS" whom the Sentinel there names; see redis-notified.sh.
#
# By itself it waits 8 s and more, in which a writer that was voted out, and still has a replica, takes writes that are lost.
# shellcheck disable=SC2153 # the unit's variables
set -eu

asked=$NODE
[ "$1" != by ] || asked=$2
# Not by Sentinel's arguments: two runs may overtake each other.
writer=$(redis-cli -h "$asked" -p 26379 SENTINEL get-master-addr-by-name writer | sed -n 1p)
if [ -z "$writer" ] || [ "$writer" = "$NODE" ]; then exit 0; fi
printf 'REPLICAOF %s %s\nCONFIG REWRITE\n' "$writer" "$PORT" | "${0%/*}/redis-configure.sh" tell_server 2>/dev/null || :
