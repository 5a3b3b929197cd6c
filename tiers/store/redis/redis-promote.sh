#!/bin/sh
# Makes this server the writer with what it has, where both others are lost for good and so Sentinels have no majority. For operators.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

for peer in $(store_fact PEERS); do
    [ -z "$(redis_info "$peer")" ] || fail "Redis answers at $peer, and may have more: nothing was changed"
done
if [ ! -e "$REDIS_JOINED" ] || [ -e /var/lib/redis/empty ]; then fail "this server never had the data: nothing was changed"; fi
store_units stop
redis_configure join "$(store_fact NODE)"
store_units start
say "this server is the writer, and takes writes as soon as another one has joined it"
