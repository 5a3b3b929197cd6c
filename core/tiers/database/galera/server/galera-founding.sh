#!/bin/sh
# Gives this server one-time permission to bootstrap an empty Galera cluster. Only the first deployment of a stack runs
# it, on one server. All other servers, including recreated ones, join the existing cluster.
set -eu
umask 077

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/galera-history.sh"

if [ -e "$GALERA_JOINED_MARKER" ] || [ "$(history_position_on_disk)" != nothing ]; then
    log "This server has already been a Galera member, so it will not bootstrap a new cluster."
    exit 0
fi
mkdir -p "$STATE"
chmod 0700 "$STATE"
: >"$GALERA_MAY_BOOTSTRAP_MARKER"
sync "$GALERA_MAY_BOOTSTRAP_MARKER"
log "This server may bootstrap the Galera cluster once."
